package cli

import (
	"errors"
	"strconv"
	"time"

	"strongroom.internal/cluster/text"
)

// longDuration is the value of a flag that also takes days.
type longDuration time.Duration

func newDurationFlag(d *time.Duration, initial time.Duration) *longDuration {
	*d = initial
	return (*longDuration)(d)
}

func (d *longDuration) Set(text string) error {
	parsed, err := parseDuration(text)
	*d = longDuration(parsed)
	return err
}

func (d *longDuration) String() string {
	if *d == 0 {
		return "0" // so that the help shows no default
	}
	return time.Duration(*d).String()
}

func (*longDuration) Type() string { return "duration" }

// wholeDays has few enough digits for a time.Duration.
var wholeDays = text.NewPattern(`^[+-]?\d{1,5}d$`)

// parseDuration reads what time.ParseDuration does, or whole days of 24 hours.
func parseDuration(text string) (time.Duration, error) {
	if wholeDays.MatchString(text) {
		days, err := strconv.Atoi(text[:len(text)-1])
		return time.Duration(days) * 24 * time.Hour, err
	}
	d, err := time.ParseDuration(text)
	if err != nil {
		return 0, errors.New("must be like 90m, 36h or 100d, with at most 99999 whole days")
	}
	return d, nil
}
