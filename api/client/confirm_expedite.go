package client

import (
	"context"
	"sync"
	"time"

	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
)

// hurryFirst and maxHurry are the first and the longest pause between two requests to run deferred validators now. One
// request is not enough, because builds may appear after it: the build that checks a direct answer is submitted up to a
// second after the answer, and may be resubmitted later. The pause grows because each request stays in the farm's log
// forever.
const (
	hurryFirst = 200 * time.Millisecond
	maxHurry   = 2 * time.Second
)

// expediteValidators asks the farm to run the validators of this account's builds now instead of deferring them, because somebody is
// waiting for the verdicts. It repeats the request until `stop` is called. It does nothing under older rules, which
// never defer validators.
func (f *Farm) expediteValidators(ctx context.Context, rules build.Rules) (stop func()) {
	if !rules.Has(build.RuleIdleRebuilds) {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var sender sync.WaitGroup
	sender.Go(func() {
		for pause := (retry.Backoff{First: hurryFirst, Most: maxHurry}); ; {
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
