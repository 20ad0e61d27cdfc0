package machine

import (
	"fmt"

	"strongroom.internal/cluster/account"
)

const dayLength account.Time = 24 * 60 * 60 * 1000

func rfc3339(t account.Time) string { return t.RFC3339() }

// DayName is the date of a day since 1970-01-01, such as 2026-01-31.
func DayName(day uint32) string {
	year, month, d := (account.Time(day) * dayLength).Date()
	return fmt.Sprintf("%04d-%02d-%02d", year, month, d)
}

// TreeAt names the tree of the log that a moment belongs to: its year.
func TreeAt(t account.Time) string {
	year, _, _ := t.Date()
	return fmt.Sprint(year)
}
