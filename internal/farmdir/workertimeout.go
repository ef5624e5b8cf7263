package farmdir

import (
	"time"

	"gavel/api/refusal"
	"gavel/raftfsm/build"
)

// ParseWorkerTimeout returns the value of --worker-timeout in milliseconds, or 0 if text is empty.
func ParseWorkerTimeout(text string) (int64, error) {
	if text == "" {
		return 0, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || !build.ValidTimeout(d.Milliseconds()) {
		return 0, refusal.Malformed("--worker-timeout %q: want a time from 2s to 10m, such as 30s", text)
	}
	return d.Milliseconds(), nil
}
