package directory

import (
	"testing"
	"time"

	"strongroom.internal/api/wire"
)

func TestOnlyPasswordChangesThatTheClusterAsksForAreReported(t *testing.T) {
	known := time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)
	now := known.Add(time.Hour)
	calm, atRisk := &wire.PasswordWatch{ChangedAfter: known}, &wire.PasswordWatch{ChangedAfter: known, AtRisk: true}
	restored := &wire.PasswordWatch{ChangedAfter: time.UnixMilli(1), AtRisk: true}

	for name, c := range map[string]struct {
		passwordSet string
		watch       *wire.PasswordWatch
		want        time.Time
	}{
		"a change in OpenLDAP":                    {"20260101000100Z", calm, known.Add(time.Minute)},
		"a change in Active Directory":            {"134116992600000000", calm, known.Add(time.Minute)},
		"the known change, with more digits":      {"134116992000009999", atRisk, time.Time{}},
		"a replica that lags":                     {"20251001000000Z", atRisk, time.Time{}},
		"an attribute that can't be read":         {"", atRisk, time.Time{}},
		"an account that isn't watched":           {"20260101000100Z", nil, time.Time{}},
		"a temporary password":                    {mustChangeMark, calm, time.Time{}},
		"a temporary password after a suspension": {mustChangeMark, atRisk, now},
		"an old password after a restore":         {"20260101000000Z", restored, known},
		"an undated password after a restore":     {"", restored, undatedPasswordTime},
	} {
		person := Person{DN: "uid=ann,dc=example", PasswordSet: c.passwordSet}
		if got := person.findUnreportedChange(c.watch, now); !got.Equal(c.want) {
			t.Errorf("%s: got %v, want %v", name, got, c.want)
		}
	}

	if got := (Person{}).findUnreportedChange(restored, now); !got.IsZero() {
		t.Errorf("a missing entry after a restore: got %v, want no report", got)
	}
}
