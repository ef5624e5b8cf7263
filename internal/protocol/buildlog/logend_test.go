package buildlog

import (
	"testing"

	gavelv1 "gavel/api/gavel/v1"
)

// After a power cut, gavel logs once printed nothing for a lost log, as it does for a command that printed nothing.
func TestALogSaysWhatItLacks(t *testing.T) {
	running, cancelled := &gavelv1.Build{}, &gavelv1.Build{Verdict: "cancelled"}
	finished := &gavelv1.Build{Verdict: "agreed", CommittedMillis: 1}
	for name, c := range map[string]struct {
		chunks []string
		build  *gavelv1.Build
		want   error
	}{
		"whole":               {[]string{"", "text", ""}, finished, nil},
		"silent":              {[]string{"", ""}, finished, nil},
		"without marks":       {[]string{"text"}, finished, nil},
		"lost":                {nil, finished, ErrLost},
		"cut off":             {[]string{"", "text"}, finished, ErrCutOff},
		"only begun":          {[]string{""}, finished, ErrCutOff},
		"queued":              {nil, running, nil},
		"running":             {[]string{"", "text"}, running, ErrUnfinished},
		"of an unknown build": {[]string{"", "text"}, nil, ErrUnfinished},
		"cancelled in queue":  {nil, cancelled, nil},
		"cancelled":           {[]string{"", "text"}, cancelled, ErrStopped},
	} {
		var m Marks
		for i, text := range c.chunks {
			m.See(uint64(i), []byte(text), false)
		}
		if got := m.Lack(c.build); got != c.want {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

func TestAFormerBuildersLogHidesNoLoss(t *testing.T) {
	var m Marks
	for i, text := range []string{"", "it gave up", ""} {
		m.See(uint64(i), []byte(text), true)
	}
	if got := m.Lack(&gavelv1.Build{Verdict: "agreed", CommittedMillis: 1}); got != ErrLost {
		t.Errorf("%v, want %v", got, ErrLost)
	}
}
