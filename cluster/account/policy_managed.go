package account

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// ManagedPolicy is the part of a tenant's policy for accounts that an employer owns. It needs feature level 4.
type ManagedPolicy struct {
	// Managed lets officers reset and unlock accounts, and makes a deletion final.
	Managed bool `cbor:"50,keyasint,omitempty" json:"managed,omitempty"`
	// Officers lists the people who approve resets. Each entry has a name and keys, such as "ann ssh-ed25519 AAAA…",
	// and is parsed by package machine. Without any, the operators are the officers.
	Officers []string `cbor:"51,keyasint,omitempty" json:"officers,omitempty"`
	// OfficerApprovals is how many officers must sign; 0: DefaultOfficerApprovals.
	OfficerApprovals uint8 `cbor:"52,keyasint,omitempty" json:"officer_approvals,omitempty"`
	// ResetWaitMinutes is how long the invitation of a reset waits for a veto; 0: see Policy.MinutesOfResetWait.
	ResetWaitMinutes uint16 `cbor:"53,keyasint,omitempty" json:"reset_wait_minutes,omitempty"`
	// OfficerOrigins are the web origins of the pages on which officers sign with passkeys. They need LevelHelpDesk.
	OfficerOrigins []string `cbor:"55,keyasint,omitempty" json:"officer_origins,omitempty"`
	// NoResetWait leaves the owner no time for a veto. It needs LevelSafeDefaults.
	NoResetWait bool `cbor:"56,keyasint,omitempty" json:"no_reset_wait,omitempty"`
}

// Bounds of a ManagedPolicy.
const (
	DefaultOfficerApprovals = 2
	DefaultResetWaitMinutes = 15
	MaxOfficers             = 32 // the text that operators sign has the old list and the new one
	maxResetWaitMinutes     = 7 * 24 * 60
)

// Approvals returns how many officers (the people who approve resets and unlocks) must sign a proposal.
func (p ManagedPolicy) Approvals() int {
	return orDefaultCapped(p.OfficerApprovals, DefaultOfficerApprovals, MaxOfficers)
}

// MinutesOfResetWait returns the delay before an invitation or a temporary pass from officers works. The owner can
// veto it meanwhile. Level must be set.
func (p Policy) MinutesOfResetWait() int {
	if p.Level < LevelSafeDefaults || p.NoResetWait {
		return int(p.ResetWaitMinutes)
	}
	return orDefaultCapped(p.ResetWaitMinutes, DefaultResetWaitMinutes, maxResetWaitMinutes)
}

func (p Policy) resetWait() Time { return Time(p.MinutesOfResetWait()) * 60 * 1000 }

// validateOfficerOrigins checks that the web origins on which officers approve resets are well-formed, and differ from
// the origins for sign-ins. Otherwise a public portal could show an officer what looks like a sign-in, and have their
// passkey sign the approval of a proposal.
func (p Policy) validateOfficerOrigins() error {
	if len(p.OfficerOrigins) > MaxOrigins || len(p.OfficerOrigins) > 0 && p.PasskeyRPID == "" {
		return fmt.Errorf("officer_origins: must have at most %d origins, and requires passkey_rp_id to be set",
			MaxOrigins)
	}
	for i, origin := range p.OfficerOrigins {
		if !isValidOrigin(origin) || strings.HasPrefix(origin, androidOrigin) {
			return fmt.Errorf("officer_origins[%d]: must be as browsers write it, such as https://desk.%s: in lower case, without a path, "+
				"a final slash or the default port", i, p.PasskeyRPID)
		}
		if slices.Contains(p.PasskeyOrigins, origin) {
			return fmt.Errorf("officer_origins[%d]: is in passkey_origins too: give the help desk an origin of its own, and list it only here", i)
		}
	}
	return nil
}

func (p ManagedPolicy) validate() error {
	switch n := len(p.Officers); {
	case n > MaxOfficers:
		return fmt.Errorf("officers: must have at most %d entries", MaxOfficers)
	case n > 0 && n < p.Approvals():
		return fmt.Errorf("officers: %d must sign, and the list has %d: add some, or lower officer_approvals", p.Approvals(), n)
	case p.ResetWaitMinutes > maxResetWaitMinutes:
		return errors.New("reset_wait_minutes: must be at most 7 days")
	case p.NoResetWait && p.ResetWaitMinutes != 0:
		return errors.New("no_reset_wait: can't be combined with reset_wait_minutes")
	}
	return nil
}
