package account

import "fmt"

// LogPolicy says what auditors can learn about a tenant's people. Package machine applies it. It needs feature level 6.
type LogPolicy struct {
	// KeepNamesDays is how long the name, the pseudonym and the dates of an erased account are kept.
	KeepNamesDays uint16 `cbor:"90,keyasint,omitempty" json:"keep_names_days,omitempty"`
	// LogCountries puts the country of each sign-in into the log.
	LogCountries bool `cbor:"91,keyasint,omitempty" json:"log_countries,omitempty"`
}

const maxKeepNamesDays = 3660

func (p LogPolicy) validate() error {
	if p.KeepNamesDays > maxKeepNamesDays {
		return fmt.Errorf("keep_names_days: must be at most %d", maxKeepNamesDays)
	}
	return nil
}
