package audit

import (
	"runtime"
	"sync"
	"sync/atomic"

	"gavel/raftfsm"
)

// inParallel calls do for 0 to n-1, in about that order, on all processors. It returns when all calls have. They
// must not touch the report or the source: only the audit's own goroutine does, so findings keep their order.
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

// foresee has other processors check the signatures in entries while the replay applies them. The caller
// must call wait.
func (a *auditor) foresee(entries []raftfsm.Entry) (wait func()) {
	var checking sync.WaitGroup
	if runtime.GOMAXPROCS(0) > 1 {
		checks := a.replay.Foresee(entries)
		checking.Go(func() {
			inParallel(len(checks), func(i int) { _ = checks[i]() }) // the replay gets the result
		})
	}
	return checking.Wait
}
