package client

import (
	"context"
	"sync"
	"time"

	"gavel/internal/retry"
	"gavel/raftfsm/build"
)

// The pauses between two commands that hurry an account's builds. The shifts of direct answers are submitted up to
// a second after the answers, and second tries later still. Each command stays in the farm's log.
const (
	hurryFirst = 200 * time.Millisecond
	hurryMost  = 2 * time.Second
)

// hurry tells the farm again and again, until stop is called, that somebody waits for the verdicts of all builds
// of this account. A farm with earlier rules defers no rebuild, and is told nothing.
func (f *Farm) hurry(ctx context.Context, rules build.Rules) (stop func()) {
	if !rules.Has(build.RuleIdleRebuilds) {
		return func() {}
	}
	ctx, cancel := context.WithCancel(ctx)
	var sender sync.WaitGroup
	sender.Go(func() {
		for pause := (retry.Backoff{First: hurryFirst, Most: hurryMost}); ; {
			_, _ = f.Do(ctx, build.TypeHurry, &build.Hurry{}) // without it the verdicts only come later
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
