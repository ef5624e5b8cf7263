package survivor

import (
	"testing"
	"time"

	"gavel/cmd/gavel/internal/lostlog"
)

func TestOnlyAFreshAndWholeExportIsTheNewestLog(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		log  *lostlog.Report
		want bool
	}{
		"no export":                    {nil, false},
		"an export of a minute ago":    {&lostlog.Report{Entry: 12, Until: now.Add(-time.Minute)}, true},
		"yesterday's export":           {&lostlog.Report{Entry: 12, Until: now.Add(-24 * time.Hour)}, false},
		"an export from the future":    {&lostlog.Report{Entry: 12, Until: now.Add(24 * time.Hour)}, false},
		"leaves without their entries": {&lostlog.Report{Entry: 12, Until: now, Unreplayed: 1}, false},
		"an end before the backup":     {&lostlog.Report{Entry: 9, Until: now}, false},
	} {
		if got := (&Report{Entry: 10, Log: c.log}).sawNewestLog(now); got != c.want {
			t.Errorf("%s counts as the newest log: %t", name, got)
		}
	}
}
