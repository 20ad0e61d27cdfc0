package machine

import (
	"bytes"
	"slices"
)

// SafeFault is what a recovery drill has found wrong with a safe (an offline HSM that holds the wrapping keys). Only
// another drill with that safe clears the fault.
type SafeFault uint8

// The faults of a safe.
const (
	NoSafeFault SafeFault = iota
	// SafeFailed is a safe that would restore no backup.
	SafeFailed
	// SafeInDoubt marks each known safe after a drill has failed with one that couldn't be identified.
	SafeInDoubt
	// SafeSetBack is a safe whose folder knows fewer changes of the operators, or fewer restores, than it has reported.
	SafeSetBack
	// SafeLacksRecoveryKeys is a safe that restores backups, but couldn't open a locked node on the image.
	SafeLacksRecoveryKeys
)

// FaultySafe identifies a safe (an offline HSM) by its public key, and says what a recovery drill found wrong with it.
type FaultySafe struct {
	Safe  []byte    `cbor:"1,keyasint"`
	Fault SafeFault `cbor:"2,keyasint"`
}

// FindFault returns what a recovery drill found wrong with the safe (offline HSM) that has this public key, or
// NoSafeFault.
func (r *DrillRecord) FindFault(safe []byte) SafeFault {
	for _, faulty := range r.FaultySafes {
		if bytes.Equal(faulty.Safe, safe) {
			return faulty.Fault
		}
	}
	return NoSafeFault
}

func (r *DrillRecord) setFault(safe []byte, fault SafeFault) {
	r.FaultySafes = slices.DeleteFunc(r.FaultySafes, func(f FaultySafe) bool { return bytes.Equal(f.Safe, safe) })
	if fault != NoSafeFault {
		r.FaultySafes = append(r.FaultySafes[max(0, len(r.FaultySafes)+1-MaxSafes):], FaultySafe{safe, fault})
	}
}

// recordFault sets or clears the fault of a safe (an offline HSM) according to the result of a recovery drill. reported
// is what that safe has last signed about itself, or nil.
func (r *DrillRecord) recordFault(drill *Drill, reported *SafeStatement, epoch uint32) {
	switch {
	case drill.hasSafeFailed():
		r.setFault(drill.Safe, SafeFailed)
	case drill.Problem != "": // the backup has failed, and the safe wasn't tried to the end
	case reported != nil &&
		(drill.FolderRoster < reported.Roster.Number || drill.FolderEpoch < min(reported.Epoch, epoch)):
		r.setFault(drill.Safe, SafeSetBack)
	case drill.LacksRecoveryKeys:
		r.setFault(drill.Safe, SafeLacksRecoveryKeys)
	default:
		r.setFault(drill.Safe, NoSafeFault)
	}
}

// doubtAll marks each safe (offline HSM) that has no fault yet as SafeInDoubt. It is for a recovery drill that failed
// with a safe that couldn't be identified.
func (r *DrillRecord) doubtAll(safes []SafeStatement) {
	for _, statement := range safes {
		if r.FindFault(statement.Safe) == NoSafeFault {
			r.setFault(statement.Safe, SafeInDoubt)
		}
	}
}
