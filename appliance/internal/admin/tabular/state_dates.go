package tabular

import (
	"slices"
	"strconv"
	"strings"
	"time"

	"strongroom.internal/cluster/text"
)

var dayLayouts = []string{
	"2006-1-2", "2006/1/2", "20060102", "2.1.2006", "2/1/2006", "1/2/2006", "2-1-2006", "1-2-2006", "2-Jan-2006",
	"2 Jan 2006", "2 January 2006", "Jan 2, 2006", "January 2, 2006",
}

// timeOfDay matches the time after a date, with its zone.
var timeOfDay = text.NewPattern(`,?[ T]\d\d?:\d\d[\d:.+ZAPMUTC -]*$`)

// parseDays returns each day that a date could mean: 1/2/2031 has two. A time after the date is left out.
func parseDays(value string) (days []time.Time) {
	value = timeOfDay.ReplaceAllString(value, "")
	for _, layout := range dayLayouts {
		if day, err := time.Parse(layout, value); err == nil {
			days = append(days, day)
		}
	}
	return days
}

// interpretLastDay reads the date on which a person leaves, and reports whether they are still active at now. isKnown
// is false if the value is not a date, or is an ambiguous one (such as 1/2/2031) whose readings give different answers.
func interpretLastDay(value string, now time.Time) (isInUse, isKnown bool) {
	if strings.HasPrefix(value, "0000-00-00") || strings.EqualFold(value, "never") {
		return true, true
	}

	// For "never", databases write the first day of their calendar, in 1970 or before.
	isOver := func(day time.Time) bool { return day.Year() > 1970 && now.After(day.AddDate(0, 0, 1)) }
	days := parseDays(value)
	ahead := slices.DeleteFunc(slices.Clone(days), isOver)
	return len(ahead) > 0, len(days) > 0 && (len(ahead) == 0 || len(ahead) == len(days))
}

// interpretWindowsExpiry reads accountExpires, which counts 100 nanoseconds from 1601, and is 0 for "never".
// A spreadsheet may have rounded it.
func interpretWindowsExpiry(value string, now time.Time) (isInUse, isKnown bool) {
	const ticksPerSecond, secondsBefore1970 = 1e7, 11_644_473_600
	ticks, err := strconv.ParseFloat(strings.Replace(value, ",", ".", 1), 64)
	if err != nil {
		return interpretLastDay(value, now)
	}
	return ticks <= 0 || ticks/ticksPerSecond-secondsBefore1970 > float64(now.Unix()), true
}
