package recovery

import (
	"testing"
	"time"
)

func TestOnlyAFreshAndWholeExportIsTheNewestLog(t *testing.T) {
	now := time.Now()
	for name, c := range map[string]struct {
		log  *LostLog
		want bool
	}{
		"no export":                    {nil, false},
		"an export of a minute ago":    {&LostLog{Entry: 12, Until: now.Add(-time.Minute)}, true},
		"yesterday's export":           {&LostLog{Entry: 12, Until: now.Add(-24 * time.Hour)}, false},
		"an export from the future":    {&LostLog{Entry: 12, Until: now.Add(24 * time.Hour)}, false},
		"leaves without their entries": {&LostLog{Entry: 12, Until: now, Unreplayed: 1}, false},
		"an end before the backup":     {&LostLog{Entry: 9, Until: now}, false},
	} {
		if got := (&Report{Entry: 10, Log: c.log}).sawNewestLog(now); got != c.want {
			t.Errorf("%s counts as the newest log: %t", name, got)
		}
	}
}
