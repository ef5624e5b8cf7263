package scenarios

import (
	"cmp"
	"slices"
	"strings"
	"testing"

	. "gavel/raftfsm"
	"gavel/raftfsm/build"
)

func TestALargePrivatePoolDrawsFromAShortlist(t *testing.T) {
	const workers = 150
	for under, want := range map[build.Rules]int{build.NewestRules: 64, build.RulesTolerant: workers} {
		f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: workers, replicas: 2, under: under})
		log, listed := f.certify(), map[ID]bool{}
		var ids []ID
		for i := range workers { // the last build finds one idle worker
			id := f.submit(min(i, 1), f.terms(build.LaneHouse))
			f.duties()
			b := f.build(id)
			if b.Builder() == nil || b.AuctionNumber > 0 {
				t.Fatalf("rules %d: build %d has no builder after one draw, although a worker is idle", under, i)
			}
			if len(b.Eligible) != want || int(b.Domains) != want || len(b.Names) != want {
				t.Fatalf("rules %d: %d workers and %d domains are eligible, with %d names; want %d", under, len(b.Eligible), b.Domains, len(b.Names), want)
			}
			for _, c := range b.Eligible {
				if i < 30 {
					listed[c.Worker] = true
				}
			}
			ids = append(ids, id)
		}
		if len(listed) != workers {
			t.Errorf("rules %d: 30 lists have only %d of %d workers", under, len(listed), workers)
		}
		f.snapshotRestore(1)
		f.cancelAll(ids[1:])
		f.agreeAll(ids[:1])
		f.judgedAgain(log, ids[0])
	}
}

// A submission looks at the first workers of a pool first, and they must not decide against it.
func TestTheLastWorkersOfALargePoolCount(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 80, replicas: 1})
	all := f.state().Workers()
	slices.SortFunc(all, func(a, b *build.Worker) int { return cmp.Compare(a.Machine, b.Machine) }) // the order of the pool's domains
	drain := func(w *build.Worker) {
		f.must(f.command(f.workers[f.workerIndex(w.ID)], build.TypeUpdate, &build.Update{Platforms: w.Platforms, Draining: true}))
	}
	terms := f.terms(build.LaneHouse)
	needed := len(all) - 1 - int(terms.Validators)
	for _, w := range all[:needed] {
		drain(w)
	}
	requester := build.AccountID(f.requesters[0])
	if out := f.state().CheckSubmit(requester, &terms); out.Code != build.Done {
		t.Errorf("with just enough workers: %s", out.Detail)
	}
	for _, w := range all[:needed+1] { // without platforms they are removed, so that no build waits for them
		drain(&build.Worker{ID: w.ID})
	}
	if f.state().CheckSubmit(requester, &terms).Code != build.CodeTooFew {
		t.Error("a build is taken with one worker too few")
	}
}

func TestABuildGoesBeyondItsShortlistIfAllGiveUp(t *testing.T) {
	f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 100, replicas: 1})
	log, id := f.certify(), f.submit(0, f.terms(build.LaneHouse))
	f.duties()
	for range 64 {
		a := f.build(id).Builder()
		f.must(f.command(f.workers[f.workerIndex(a.Worker)], build.TypeAbandon, &build.LeaseRef{Build: id, Lease: a.Lease(id)}))
	}
	if b := f.build(id); b.State != build.Queued {
		t.Fatalf("the build is %v: %s", b.State, b.Reason)
	}
	f.tick(f.genesis.Params.RetryMillis + 1)
	f.duties()
	if b := f.finished(id, honest); b.Verdict != build.Agreed {
		t.Errorf("the verdict is %v", b.Verdict)
	}
	f.judgedAgain(log, id)
}

// The pool shrinks while a forger builds, and only seven workers stay. None is on the list, if there is one.
func TestAForgerGainsNothingIfTheShortlistLeaves(t *testing.T) {
	for _, results := range []string{"fa", "faa"} {
		f := newFarm(t, farmOptions{lane: build.LaneHouse, workers: 100, replicas: 1})
		terms := f.terms(build.LaneHouse)
		terms.Validators = uint32(len(results) - 1)
		log, id := f.certify(), f.submit(0, terms)
		f.duties()
		b, staying := f.build(id), 0
		for _, w := range f.state().Workers() {
			listed := len(b.Eligible) < len(f.workers) && b.Involves(w.ID)
			if w.ID != b.Builder().Worker && staying < 7 && !listed {
				staying++
			} else if w.ID != b.Builder().Worker {
				f.probe().SetAbsent(w.ID)
			}
		}
		all := results + strings.Repeat("a", 7) // the names that are passed over bring more validators
		if b = f.finished(id, script(all, all, "aaa")); b.Verdict != build.Judged || b.Delivered == result2("f") {
			t.Errorf("results %s: the verdict is %v, and the forgery is delivered: %v", results, b.Verdict, b.Delivered == result2("f"))
		}
		f.judgedAgain(log, id)
	}
}
