package client

import (
	"context"
	"sync"
	"time"

	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
)

// hurryFirst and hurryMost are the first and the longest pause between two hurry commands. The command is repeated
// because new builds may appear after it: the farm submits the build that checks a direct answer up to a second
// after giving the answer, and may resubmit that build later. The pause grows because each command takes permanent
// space in the farm's log.
const (
	hurryFirst = 200 * time.Millisecond
	hurryMost  = 2 * time.Second
)

// hurry asks the farm not to defer the rebuilds that verify this account's builds, because somebody is waiting for
// the verdicts. It repeats the request until `stop` is called. Older rules never defer rebuilds, so under those
// rules hurry does nothing.
func (f *Farm) hurry(ctx context.Context, rules build.Rules) (stop func()) {
	if !rules.Has(build.RuleIdleRebuilds) {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var sender sync.WaitGroup
	sender.Go(func() {
		for pause := (retry.Backoff{First: hurryFirst, Most: hurryMost}); ; {
			_, _ = f.Do(ctx, build.TypeHurry, &build.Hurry{}) // a failure only delays the verdicts
			if !pause.Pause(ctx) {
				return
			}
		}
	})
	return func() {
		cancel()
		sender.Wait()
	}
}
