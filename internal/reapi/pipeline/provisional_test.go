package pipeline_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"

	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/fakefarm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// early has verdicts come long after the builder's result, and an order that does not wait for them.
func early(s *settings, o *pipeline.Order) { s.Early, s.Verify, o.Provisional = true, long, true }

// learnDirect is learn, after which a worker gives direct answers.
func (r *rig) learnDirect() (builds, answers int) {
	builds = r.learn()
	r.farm.Set(func(s *settings) { s.Direct = true })
	return builds, len(r.farm.Answers())
}

// entry returns the only entry that the record has of a job.
func (r *rig) entry(j job) fakefarm.Answer {
	r.Helper()
	all := slices.DeleteFunc(r.farm.Answers(), func(a fakefarm.Answer) bool { return a.Client != cas.Of(j.Blobs()[0]) })
	if len(all) != 1 {
		r.Fatalf("the record has %d entries of %s", len(all), j.Name)
	}
	return all[0]
}

// ended checks what the record says of a job when all is over.
func (r *rig) ended(j job, held bool) fakefarm.Answer {
	r.Helper()
	time.Sleep(later)
	e := r.entry(j)
	if e.Outcome == nil || e.Outcome.Held != held || !r.Idle() {
		r.Fatalf("the answer of %s ends with %+v, want held %v; idle: %v", j.Name, e.Outcome, held, r.Idle())
	}
	return e
}

func TestEarlyAnswersAreRecordedAndThenConfirmed(t *testing.T) {
	onFarm(t, early, func(r *rig) {
		before := r.learn()
		calls := r.beginAll(mixed())
		for _, c := range calls {
			r.right(c)
			if c.took >= long || c.Final == nil || r.entry(c.job).Outcome != nil || r.entry(c.job).Build != build.ID(c.Build.Id) || r.Idle() {
				r.Fatalf("%s is answered after %v, with the entry %+v", c.job.Name, c.took, r.entry(c.job))
			}
		}
		for _, c := range calls {
			if final, err := c.Final(); err != nil || final.Refuted || final.Assurance.Meets(assurance.Strict()) != nil {
				r.Errorf("%s: %+v, %v", c.job.Name, final, err)
			}
			r.ended(c.job, true)
		}
		r.built(before, 1, rows)
		if !r.farm.Builds()[before].Terms.Provisional || len(fakefarm.Told[*build.Hurry](r.farm)) > 0 {
			r.Error("the rebuilds do not wait for idle time")
		}
	})
}

// A client may go on as soon as gavel confirm returns, and it then found no result in the cache.
func TestTheCacheHasAResultBeforeItsRecordIsClosed(t *testing.T) {
	onFarm(t, early, func(r *rig) {
		if j := r.run(job{Name: "a"}).job; !r.ended(j, true).Cached {
			r.Error("the record was closed first")
		}
	})
}

func TestWhoGetsNoProvisionalAnswer(t *testing.T) {
	for name, change := range map[string]func(*settings, *pipeline.Order){
		"an order that did not ask":   func(_ *settings, o *pipeline.Order) { o.Provisional = false },
		"a priced pool":               func(s *settings, _ *pipeline.Order) { s.Price = price },
		"a farm that gives none":      func(s *settings, _ *pipeline.Order) { s.Early = false },
		"a record that takes nothing": func(s *settings, _ *pipeline.Order) { s.NoRecord = true },
	} {
		onFarm(t, func(s *settings, o *pipeline.Order) { early(s, o); change(s, o) }, func(r *rig) {
			r.learnDirect()
			for _, c := range r.beginAll(mixed()) {
				r.right(c)
				if c.Final != nil || c.Assurance.Meets(assurance.Strict()) != nil {
					r.Fatalf("%s: %s is answered with %+v", name, c.job.Name, c.Assurance)
				}
			}
			for _, b := range r.farm.Builds() {
				if b.Terms.Provisional && !slices.ContainsFunc(fakefarm.Told[*build.Hurry](r.farm), func(h *build.Hurry) bool { return h.Build == b.ID }) {
					r.Fatalf("%s: a client waits for rebuilds that wait for idle time", name)
				}
			}
		})
	}
}

// An order that has expired could not have the answer confirmed.
func TestAnExpiredOrderGetsNoDirectAnswer(t *testing.T) {
	onFarm(t, func(s *settings, o *pipeline.Order) { early(s, o); o.Until = time.Now().Add(later / 2) }, func(r *rig) {
		r.learnDirect()
		r.fails(r.run(job{Name: "a"}), codes.FailedPrecondition, "expired")
	})
}

func TestFailuresWaitForTheirVerdict(t *testing.T) {
	onFarm(t, early, func(r *rig) {
		_, answers := r.learnDirect()
		c := r.run(job{Name: "a", Exit: 1})
		r.right(c)
		if c.Result.ExitCode != 1 || c.Assurance.Verdict != assurance.Reproduced || len(r.farm.Answers()) > answers {
			r.Errorf("the answer is %+v", c.Answer)
		}
		if got := fakefarm.Told[*build.Hurry](r.farm); len(got) != 1 {
			r.Errorf("%d builds are hurried, want 1", len(got))
		}
	})
}

// An action that waited for the verdict about its builder's failure did not end with its context. Its build went on,
// and a server could not stop.
func TestCancellingAFailureThatWaits(t *testing.T) {
	onFarm(t, func(s *settings, o *pipeline.Order) { early(s, o); s.Unhurried = true }, func(r *rig) {
		c := r.beginAll([]job{{Name: "a", Exit: 1}})[0]
		c.cancel(pipeline.ErrCancelled)
		c.wait()
		synctest.Wait()
		if c.err == nil || c.took > 0 || len(fakefarm.Told[*build.Cancel](r.farm)) != 1 {
			r.Errorf("it ends after %v with %v, or its build goes on", c.took, c.err)
		}
	})
}

func TestCancellingAFailedRowThatWaits(t *testing.T) {
	onFarm(t, func(s *settings, o *pipeline.Order) { early(s, o); s.Unhurried = true }, func(r *rig) {
		r.learn()
		calls := r.beginAll(append(jobs("a", rows, short), job{Name: "fails", Exit: 1}))
		r.right(calls[:rows]...)
		calls[rows].cancel(pipeline.ErrCancelled)
		if c := calls[rows].wait(); c.err == nil || c.took >= long {
			r.Errorf("it ends after %v with %v", c.took, c.err)
		}
		r.ended(calls[0].job, true)
	})
}

// A forged failure is not given, and gavel confirm must know that.
func TestAContradictedFailureIsKeptBack(t *testing.T) {
	onFarm(t, func(s *settings, o *pipeline.Order) { early(s, o); s.Rules = build.RulesGuarded }, func(r *rig) {
		r.right(r.run(job{Name: "a", Exit: 1, Forged: 1}))
		if notes := r.farm.Answers(); len(notes) != 1 || !notes[0].Withheld {
			r.Errorf("the record has %+v", notes)
		}
	})
}

func TestARefutedFileIsNotBuiltOn(t *testing.T) {
	for _, rules := range []build.Rules{build.NewestRules, build.RulesGuarded} {
		onFarm(t, func(s *settings, o *pipeline.Order) { early(s, o); s.Rules = rules }, func(r *rig) {
			c := r.run(job{Name: "a", Forged: 1})
			final, err := c.Final()
			if r.farm.Output(c.Result) != fakefarm.Forged("a") || err != nil || !final.Refuted || r.farm.Output(final.Result) != fakefarm.Right("a") {
				r.Fatalf("rules %d: %q, and then %+v, %v", rules, r.farm.Output(c.Result), final, err)
			}
			r.ended(c.job, false)
			r.fails(r.run(job{Name: "b", Input: fakefarm.Forged("a")}), codes.FailedPrecondition, "bazel clean")
			r.right(r.run(c.job), r.run(job{Name: "c", Input: fakefarm.Right("a")}))
		})
	}
}

// The verdict of its own build had outvoted an early answer, and clients built on it until a second build agreed.
func TestItsOwnVerdictRefutesAnEarlyAnswer(t *testing.T) {
	onFarm(t, early, func(r *rig) {
		r.ended(r.run(job{Name: "a", Forged: 1}).job, false)
		r.built(0, 1)
	})
}

func TestARefutedFileIsNotGivenEarlyAgain(t *testing.T) {
	onFarm(t, early, func(r *rig) {
		j := job{Name: "a", Forged: 100, NoCache: true}
		r.ended(r.run(j).job, false)
		r.right(r.run(j))
	})
}

func TestResultsThatDifferEachTimeHold(t *testing.T) {
	for _, j := range []job{{Name: "flaky", Flaky: assurance.NotReproducible}, {Name: "clock", Clock: true}} {
		onFarm(t, early, func(r *rig) {
			r.learnDirect()
			given := r.farm.Output(r.run(j).Result)
			r.ended(j, true)
			r.right(r.run(job{Name: "b", Input: given}))
			if len(fakefarm.Told[*build.RefuteAnswer](r.farm)) > 0 {
				r.Errorf("%s: its worker is accused", j.Name)
			}
		})
	}
}

func TestADirectAnswerIsTheBuildersRun(t *testing.T) {
	onFarm(t, early, func(r *rig) {
		before, _ := r.learnDirect()
		chain := jobs("a", 3, short)
		for _, j := range chain {
			c := r.run(j)
			r.right(c)
			if c.took != short || !strings.Contains(c.Result.ExecutionMetadata.Worker, "direct") || r.entry(j).Worker != fakefarm.DirectWorker {
				r.Fatalf("%s is answered after %v by %q", j.Name, c.took, c.Result.ExecutionMetadata.Worker)
			}
		}
		r.built(before)
		for row, j := range chain {
			if e := r.ended(j, true); e.Outcome.Row != row || !r.run(j).Cached {
				r.Errorf("%s: %+v, or it is not in the cache", j.Name, e.Outcome)
			}
		}
		r.built(before, 3)
		if r.farm.Builds()[before].Terms.Builder != fakefarm.DirectWorker {
			r.Error("the worker of the answers is not the builder of their shift")
		}
	})
}

func TestOnlyShortActionsOfAQuietClientGetDirectAnswers(t *testing.T) {
	onFarm(t, early, func(r *rig) {
		r.learn()
		slow := job{Name: "slow", Tool: "ld", Takes: pipeline.DirectWithin, NoCache: true}
		r.run(slow)
		r.farm.Set(func(s *settings) { s.Slots = 0 })
		r.beginAll(jobs("a", pipeline.DirectBelow, short))
		r.farm.Set(func(s *settings) { s.Direct = true })
		busy := r.beginAll(jobs("b", 1, short))[0]
		r.farm.Set(func(s *settings) { s.Slots = 4 })
		time.Sleep(later)
		for _, c := range []*call{busy, r.run(slow), r.run(job{Name: "unknown", Tool: "new"})} {
			r.right(c)
			if c.Build == nil {
				r.Errorf("%s has a direct answer", c.job.Name)
			}
		}
	})
}

func TestAForgedDirectAnswerIsRefutedInTheLog(t *testing.T) {
	onFarm(t, early, func(r *rig) {
		before, _ := r.learnDirect()
		c := r.run(job{Name: "a", Forged: 1})
		e := r.ended(c.job, false)
		r.built(before, 1, 1) // it takes two builds that agree
		final, _ := c.Final()
		want := build.RefuteAnswer{
			Build: r.farm.Builds()[before].ID, Worker: fakefarm.DirectWorker, Action: c.Of.Action.Digest.Sum(),
			Signed: cas.Of(c.Manifest.Bytes()).Sum(), Delivered: cas.Of(final.Manifest.Bytes()).Sum(), Signature: e.Signature,
		}
		if got := fakefarm.Told[*build.RefuteAnswer](r.farm); len(got) != 1 || !bytes.Equal(wire.Encode(got[0]), wire.Encode(&want)) {
			r.Errorf("the farm is told %+v, want %+v", got, want)
		}
		r.fails(r.run(job{Name: "b", Input: fakefarm.Forged("a")}), codes.FailedPrecondition, "bazel clean")
	})
}

func TestAnAnswerThatNoBuildConfirms(t *testing.T) {
	onFarm(t, early, func(r *rig) {
		r.learnDirect()
		r.farm.Set(func(s *settings) { s.Ends = build.TooFew })
		if c := r.run(job{Name: "a"}); r.ended(c.job, false).Outcome.Build != nil {
			r.Error("the record names a build")
		}
		r.right(r.run(job{Name: "b", Input: fakefarm.Right("a")})) // it may be right all the same
	})
}

func TestAnAnswerOutlastsAnOutage(t *testing.T) {
	onFarm(t, early, func(r *rig) {
		c := r.run(job{Name: "a"})
		r.farm.Set(func(s *settings) { s.Away = true })
		time.Sleep(later)
		r.farm.Set(func(s *settings) { s.Away = false })
		r.ended(c.job, true)
		r.built(0, 1)
	})
}

func TestAnswersAreConfirmedAfterARestart(t *testing.T) {
	onFarm(t, early, func(r *rig) {
		before, _ := r.learnDirect()
		held, forged := job{Name: "early", Tool: "ld"}, job{Name: "forged", Tool: "as", Forged: 1}
		direct, lost := job{Name: "direct"}, job{Name: "lost"}
		for _, j := range []job{held, forged, direct, lost} {
			r.run(j)
		}
		r.stop()
		if r.entry(held).Outcome != nil || r.entry(direct).Outcome != nil {
			r.Fatal("a pipeline that stops closes its answers")
		}
		r.farm.Lose(lost.Blobs()[1])
		r.start()
		for j, holds := range map[job]bool{held: true, forged: false, direct: true, lost: false} {
			r.ended(j, holds)
		}
		for _, b := range r.farm.Builds()[before+2:] {
			if slices.Contains(b.Jobs, held.Name) {
				r.Error("an early answer is built again although its build was running")
			}
		}
		r.fails(r.run(job{Name: "b", Input: fakefarm.Forged("forged")}), codes.FailedPrecondition, "bazel clean")
	})
}

// A builder's early result was lost, and its client waited for rebuilds that waited for idle time.
func TestABuildWhoseEarlyResultDoesNotComeIsHurried(t *testing.T) {
	onFarm(t, early, func(r *rig) {
		begun, calls := time.Now(), r.beginAll([]job{{Name: "lost", Takes: 10 * time.Second}})
		time.Sleep(5 * time.Second)
		r.farm.Set(func(s *settings) { s.Early = false })
		r.right(calls[0])
		if calls[0].Final != nil || len(fakefarm.Told[*build.Hurry](r.farm)) != 1 || time.Since(begun) > 20*time.Second {
			r.Errorf("it is answered after %v, and %d hurries", time.Since(begun), len(fakefarm.Told[*build.Hurry](r.farm)))
		}
	})
}
