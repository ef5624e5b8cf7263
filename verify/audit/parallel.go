package audit

import (
	"runtime"
	"sync"
	"sync/atomic"

	"gavel/raftfsm"
)

// inParallel calls do(i) for each i from 0 to n-1, roughly in order, on all processors, and waits for all calls.
// do must not use auditor.report or auditor.src. Only the audit's own goroutine uses those two, so that violations are
// always reported in the same order.
func inParallel(n int, do func(i int)) {
	var next atomic.Int64
	work := func() {
		for i := next.Add(1) - 1; i < int64(n); i = next.Add(1) - 1 {
			do(int(i))
		}
	}
	var others sync.WaitGroup
	for range min(n, runtime.GOMAXPROCS(0)) - 1 {
		others.Go(work)
	}
	work()
	others.Wait()
}

// verifyAhead starts to verify the entries' signatures on other processors, so that the results are
// ready when the replay needs them. The caller must call `wait`.
func (a *auditor) verifyAhead(entries []raftfsm.Entry) (wait func()) {
	var checking sync.WaitGroup
	if runtime.GOMAXPROCS(0) > 1 {
		checks := a.replay.Foresee(entries)
		checking.Go(func() {
			inParallel(len(checks), func(i int) { _ = checks[i]() }) // each check caches its error, and Apply reports it
		})
	}
	return checking.Wait
}
