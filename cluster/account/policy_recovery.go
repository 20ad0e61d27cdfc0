package account

import (
	"errors"
	"fmt"
)

// RecoveryPolicy is the part of a tenant's policy about recoveries. The zero value allows none. A change applies only
// to recoveries that start later.
type RecoveryPolicy struct {
	Allow bool `cbor:"1,keyasint,omitempty" json:"allow"`
	// WaitDays is how long a recovery waits, and FloorDays the shortest wait that evidence can lead to. 0: the defaults
	// of base_limits.go.
	WaitDays  uint8 `cbor:"2,keyasint,omitempty" json:"wait_days,omitempty"`
	FloorDays uint8 `cbor:"3,keyasint,omitempty" json:"floor_days,omitempty"`
	// PauseDays is how long the next recovery has to wait after the owner cancelled one. 0: the default.
	PauseDays uint8   `cbor:"4,keyasint,omitempty" json:"pause_days,omitempty"`
	Shorten   Weights `cbor:"5,keyasint,omitzero" json:"shorten,omitzero"`
}

// ResetPolicy is the part of a tenant's policy about password resets.
type ResetPolicy struct {
	// LocalPresence requires that the owner unlocked the device for the reset.
	LocalPresence bool `cbor:"1,keyasint,omitempty" json:"local_presence,omitempty"`
	// ByCode accepts a verified sign-in instead of a device's signature. Then the phone alone is enough to take over
	// the account.
	ByCode bool `cbor:"2,keyasint,omitempty" json:"by_code,omitempty"`
}

func (p RecoveryPolicy) validate() error {
	var errs []error
	most := func(name string, n, most int) {
		if n > most {
			errs = append(errs, fmt.Errorf("recovery.%s: must be at most %d", name, most))
		}
	}

	most("wait_days", int(p.WaitDays), MaxRecoveryDays)
	most("pause_days", int(p.PauseDays), MaxRecoveryDays)
	for name, hours := range map[string]uint16{
		"phone_code": p.Shorten.PhoneCode, "device": p.Shorten.Device,
		"password": p.Shorten.Password, "email": p.Shorten.Email,
	} {
		most("shorten."+name+"_hours", int(hours), MaxRecoveryDays*24)
	}
	if terms := p.currentTerms(); terms.Floor > terms.Wait {
		errs = append(errs,
			errors.New("recovery.floor_days: must not be longer than the wait for a recovery (wait_days)"))
	}
	return errors.Join(errs...)
}

// currentTerms returns the waiting times for an account recovery that starts now.
func (p RecoveryPolicy) currentTerms() Terms {
	days := func(n uint8, otherwise int) Time {
		return Time(orDefaultCapped(n, otherwise, MaxRecoveryDays)) * 24 * 60 * 60 * 1000
	}
	return Terms{
		Wait: days(p.WaitDays, DefaultRecoveryWait), Floor: days(p.FloorDays, DefaultRecoveryFloor),
		Pause: days(p.PauseDays, DefaultRecoveryPause), Shorten: p.Shorten,
	}
}
