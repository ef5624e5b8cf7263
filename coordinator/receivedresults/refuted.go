package receivedresults

import (
	"context"
	"errors"
	"maps"
	"slices"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/raftfsm/build"
)

// maxFallen limits how many direct answers Fallen returns. It returns the newest ones. More would not fit into a
// message.
const maxFallen = 1000

// ErrUntended means that an earlier process gave provisional answers, and nothing has resumed confirming them.
var ErrUntended = errors.New("the provisional answers from before the restart are not being confirmed")

// Fallen waits for the verdicts on all answers that an account has received since the given farm time. It returns the
// direct answers among them that the farm did not confirm.
func (b *Book) Fallen(ctx context.Context, account build.ID, since int64) (*gavelv1.FallenAnswers, error) {
	other := func(e *entry) bool { return e.account != account || e.givenMillis < since }
	b.mu.Lock()
	defer b.mu.Unlock()
	for awaited := slices.DeleteFunc(slices.Collect(maps.Values(b.open)), other); len(awaited) > 0; {
		if b.open[awaited[0].number] == nil {
			awaited = awaited[1:]
			continue
		}
		var overdue <-chan time.Time
		if b.orphans[awaited[0].number] {
			if !time.Now().Before(b.overdue) {
				return nil, ErrUntended
			}
			overdue = time.After(time.Until(b.overdue))
		}
		changed := b.changed
		b.mu.Unlock()
		select {
		case <-changed:
		case <-overdue:
		case <-ctx.Done():
		}
		b.mu.Lock()
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
	}
	out := &gavelv1.FallenAnswers{Direct: b.hasDirect}
	fallen := slices.DeleteFunc(slices.Clone(b.fallen), other)
	for _, e := range fallen[max(0, len(fallen)-maxFallen):] {
		manifest := cas.Of(e.manifest.Bytes())
		actionSum, manifestSum := e.action.Sum(), manifest.Sum()
		out.Answers = append(out.Answers, &gavelv1.FallenAnswer{
			GivenMillis: e.givenMillis, ActionDigest: actionSum[:], ActionBytes: uint64(e.action.Size),
			ManifestDigest: manifestSum[:], ManifestBytes: uint64(manifest.Size),
			Worker: e.worker[:], WorkerName: e.workerName, Signature: e.signature, Build: e.build, Row: int32(e.row), Verdict: e.verdict,
		})
	}
	return out, nil
}
