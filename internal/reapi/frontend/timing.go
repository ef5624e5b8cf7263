package frontend

import (
	"cmp"
	"hash/maphash"
	"math/rand/v2"
	"path"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas/tree"
	"gavel/internal/base/caches"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
)

// maxProduced limits how many output paths and digests are remembered, to about 15 MB. Old entries can be dropped,
// because an action can only have been waiting for a recent output.
const maxProduced = 1 << 17

// producer identifies the action that made an output, and says when that action ended.
type producer struct {
	step  uint64
	ended time.Time
}

// producers remembers which action of an invocation made an output. It is safe for concurrent use.
type producers struct {
	seed   maphash.Seed
	byHash caches.LRU[uint64, producer]
}

func newProducers() producers {
	byHash := caches.NewLRU[uint64, producer](maxProduced)
	return producers{maphash.MakeSeed(), byHash}
}

type invocationKey struct {
	session build.ID
	id      string
}

// record remembers the outputs of an action, and finds the earlier action that made its newest input. The result `step`
// is a new id for the action. The result `after` is the id of that earlier action, or 0. An earlier action counts only
// if it had ended at the time `began`, when this action was requested.
//
// Inputs are matched to earlier outputs by path. If no path matches, they are matched by digest, because a test sees
// its files under other paths.
func (p producers) record(of invocationKey, a pipeline.Answer, began time.Time) (step, after uint64) {
	base := maphash.Comparable(p.seed, of)
	hash := func(name string) uint64 { return base ^ maphash.String(p.seed, name) }
	var byPath, byDigest producer
	later := func(latest *producer, name string) {
		if found, ok := p.byHash.Peek(hash(name)); ok && !found.ended.After(began) && found.ended.After(latest.ended) {
			*latest = found
		}
	}
	a.WalkInputs(func(e tree.Entry) {
		later(&byPath, e.Path)
		if byPath.step == 0 && e.Digest.Size > 0 {
			later(&byDigest, e.Digest.Hash)
		}
	})
	made := producer{rand.Uint64() | 1, time.Now()}
	for _, output := range a.Of.Action.Outputs {
		p.byHash.Add(hash(path.Join(a.Of.Action.OutputBase(), output)), made)
	}
	for _, f := range a.Result.GetOutputFiles() {
		p.byHash.Add(hash(f.GetDigest().GetHash()), made)
	}
	return made.step, cmp.Or(byPath.step, byDigest.step)
}

// timesOf returns the timings of an answer that is not from the cache. It also returns how long the command ran.
func (s *Server) timesOf(session *Session, invocation string, a pipeline.Answer, began time.Time) (_ *gavelv1.ActionTimes, runMillis int64) {
	phases := a.Phases(time.Since(began).Milliseconds())
	t := &gavelv1.ActionTimes{FetchMillis: phases.FetchMillis, VerifyMillis: phases.VerifyMillis, Early: a.Final != nil}
	if !t.Early {
		t.Confirmations = uint32(a.Assurance.Confirmations)
	}
	if session.Notes != nil && invocation != "" {
		t.Step, t.After = s.producers.record(invocationKey{session.ID, invocation}, a, began)
	}
	return t, phases.RunMillis
}

// copyTimes copies t without its unknown protobuf fields. It returns nil if t is nil.
func copyTimes(t *gavelv1.ActionTimes) *gavelv1.ActionTimes {
	if t == nil {
		return nil
	}
	return &gavelv1.ActionTimes{Step: t.Step, After: t.After, FetchMillis: t.FetchMillis, VerifyMillis: t.VerifyMillis, Early: t.Early, Confirmations: t.Confirmations}
}
