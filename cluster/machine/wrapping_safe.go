package machine

import (
	"fmt"
	"slices"
)

// VersionsInUse returns the versions of the wrapping key that a safe (an offline HSM) must have, oldest first: those
// that are or were active, and aren't retired. It omits versions that were superseded before they became active,
// because they may never have been made.
func (s State) VersionsInUse() ([]uint32, error) {
	wrapping, err := s.Wrapping()
	if err != nil {
		return nil, err
	}
	members, err := s.KeyHolders()
	if err != nil {
		return nil, err
	}

	var held []uint32
	for _, holder := range members {
		own, err := s.Held(holder.ID)
		if err != nil {
			return nil, err
		}
		held = append(held, own.Versions...)
	}

	var inUse []uint32
	for i, version := range wrapping.Old {
		// A replaced version enters the list before the lower one that is active at that time.
		wasNeverActive := version > min(wrapping.Active, slices.Min(wrapping.Old[i:]))
		if !wasNeverActive && slices.Contains(held, version) {
			inUse = append(inUse, version)
		}
	}
	return append(inUse, wrapping.Active), nil
}

// CheckSafeIsCurrent returns an error if a safe (an offline HSM) lacks a version of the wrapping key that is in use.
// Such a safe couldn't re-wrap the records under that version, so after a rotation no single safe could decrypt a
// backup.
func CheckSafeIsCurrent(inSafe, inUse []uint32) error {
	for _, version := range inUse {
		if !slices.Contains(inSafe, version) {
			return fmt.Errorf("this safe is too old: it lacks version %d of the wrapping key, which the cluster uses. "+
				"Copy it from the safe that has it, with `strongroom key copy --safe CURRENT --to THIS`. "+
				`If that safe is gone, see "The safe is lost" in incidents.md`, version)
		}
	}
	return nil
}
