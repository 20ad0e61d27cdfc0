package backups

import (
	"testing"
	"time"

	"strongroom.internal/cluster/backup"
)

func TestBackupOfAClockErrorIsOlderThanThoseAfterTheCorrection(t *testing.T) {
	now := time.Now()
	ahead := storedBackup{"ahead", backup.About{Made: now.Add(70 * time.Hour), Entry: 92}}
	for name, c := range map[string]struct {
		other      backup.About
		wantNewest string
	}{
		"after the correction":         {backup.About{Made: now, Entry: 116, ClockCorrections: 1}, "other"},
		"before the error":             {backup.About{Made: now, Entry: 50}, "ahead"},
		"an old state that claims one": {backup.About{Made: now, Entry: 50, ClockCorrections: 1}, "ahead"},
	} {
		if got := sortByAge([]storedBackup{ahead, {"other", c.other}})[1].name; got != c.wantNewest {
			t.Errorf("%s: the newest is %q, want %q", name, got, c.wantNewest)
		}
	}
}
