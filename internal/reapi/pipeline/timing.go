package pipeline

import (
	"gavel/cas/tree"
	"gavel/raftfsm/build"
)

// Phases says how long an action spent in the steps that the farm measures. The remaining time was spent waiting.
type Phases struct {
	// FetchMillis is the time from the assignment to the command's start, by the farm's clock.
	FetchMillis int64
	// RunMillis is the time of the action's own command, by its worker's clock.
	RunMillis int64
	// VerifyMillis is the time from the builder's commitment to the delivery. It is 0 before the verdict.
	VerifyMillis int64
}

// Phases returns the phases of an answer that is not from the cache. answerMillis is the answer's total time. A direct
// answer comes from an idle worker and never waits, so all its time outside the command counts as FetchMillis.
func (a Answer) Phases(answerMillis int64) (p Phases) {
	switch b := a.Build; {
	case a.direct != nil:
		p.RunMillis = a.direct.Took.Milliseconds()
	case b != nil:
		if b.StartedMillis > 0 {
			p.FetchMillis = max(0, b.StartedMillis-b.AwardedMillis)
		}
		if b.CommittedMillis > 0 && a.Final == nil {
			p.VerifyMillis = max(0, max(b.VerdictMillis, b.SettledMillis)-b.CommittedMillis)
		}
		if a.Row < 0 {
			p.RunMillis = a.Took().Milliseconds()
		}
	}
	if a.run != nil {
		p.RunMillis = int64(min(a.run.TookMillis, build.MaxTimeoutMillis))
	}
	if a.direct != nil {
		p.FetchMillis = max(0, answerMillis-p.RunMillis)
	}
	return p
}

// WalkInputs calls visit for each input of the answer's action. The answer must not be from the cache.
func (a Answer) WalkInputs(visit func(tree.Entry)) {
	_ = a.Of.inputTree.Walk(func(e tree.Entry) error { visit(e); return nil }) // Walk fails only if the callback does
}
