package account

import "fmt"

// Time is a moment in Unix milliseconds.
type Time int64

// This package can't import time, which has clocks and the machine's time zone. Log entries need little of it: dates of
// the Gregorian calendar, in UTC.

const dayLength Time = 24 * 60 * 60 * 1000

// civilDate is the year, month and day of a number of days since 1970-01-01. It counts years from March on, so that a leap
// day is the last of its year.
func civilDate(days int64) (year, month, day int64) {
	const era = 400*365 + 97 // days in 400 years
	days += 719468           // since 0000-03-01
	eras := days / era
	if days%era < 0 {
		eras--
	}

	days -= eras * era
	year = (days - days/1460 + days/36524 - days/146096) / 365
	days -= 365*year + year/4 - year/100
	month = (5*days + 2) / 153 // 0: March
	day = days - (153*month+2)/5 + 1
	year += 400 * eras
	if month >= 10 {
		return year + 1, month - 9, day
	}
	return year, month + 3, day
}

// splitDays splits a moment into whole days since 1970-01-01 and the milliseconds of its day.
func splitDays(t Time) (days int64, rest Time) {
	days, rest = int64(t/dayLength), t%dayLength
	if rest < 0 {
		return days - 1, rest + dayLength
	}
	return days, rest
}

// RFC3339 is a moment to the second, such as 2026-01-31T23:59:59Z.
func (t Time) RFC3339() string {
	days, rest := splitDays(t)
	year, month, day := civilDate(days)
	seconds := rest / 1000
	return fmt.Sprintf("%04d-%02d-%02dT%02d:%02d:%02dZ", year, month, day, seconds/3600, seconds/60%60, seconds%60)
}

// Date is the day of a moment.
func (t Time) Date() (year, month, day int64) {
	days, _ := splitDays(t)
	return civilDate(days)
}

// DayOf is the day of a moment, counted from 1970-01-01 in UTC.
func DayOf(t Time) uint32 { return uint32(t / (24 * 60 * 60 * 1000)) }

// DayStart is the first moment of a day.
func DayStart(day uint32) Time { return Time(day) * 24 * 60 * 60 * 1000 }
