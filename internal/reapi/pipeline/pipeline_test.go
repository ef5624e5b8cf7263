package pipeline_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/genproto/googleapis/rpc/errdetails"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	"gavel/cas"
	"gavel/cas/visibility"
	"gavel/internal/assurance"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/fakefarm"
	"gavel/raftfsm/build"
)

func TestALoneAction(t *testing.T) {
	onFarm(t, nil, func(r *rig) {
		var seen []pipeline.Progress
		c := r.begin(job{Name: "a", Takes: long}, pipeline.Action{Progress: func(p pipeline.Progress) { seen = append(seen, p) }})
		r.right(c)
		r.built(0, 1)
		b := r.farm.Builds()[0]
		if b.Shift || c.Final != nil || c.Assurance.Meets(r.Order()) != nil || c.Took() != long || c.Result.ExecutionMetadata.Worker != pipeline.WorkerOf(b.ID) {
			r.Errorf("build %+v gives %+v", b, c.Answer)
		}
		want := []pipeline.Progress{{Stage: repb.ExecutionStage_QUEUED}, {Stage: repb.ExecutionStage_QUEUED, Build: b.ID}, {Stage: repb.ExecutionStage_EXECUTING, Build: b.ID}}
		if !slices.Equal(seen, want) {
			r.Errorf("its client saw %v", seen)
		}
	})
}

func TestWhatTheCacheAnswers(t *testing.T) {
	for name, c := range map[string]struct {
		job    job
		again  pipeline.Action
		cached bool
	}{
		"a success":               {job{Name: "a"}, pipeline.Action{}, true},
		"no failure":              {job{Name: "a", Exit: 1}, pipeline.Action{}, false},
		"nothing that is marked":  {job{Name: "a", NoCache: true}, pipeline.Action{}, false},
		"nobody who wants it new": {job{Name: "a"}, pipeline.Action{Fresh: true}, false},
	} {
		onFarm(t, nil, func(r *rig) {
			first := r.run(c.job)
			second := r.begin(c.job, c.again)
			r.right(first, second)
			if first.Cached || second.Cached != c.cached || (len(r.farm.Builds()) == 1) != c.cached {
				r.Errorf("%s: cached %v, then %v, with %d builds", name, first.Cached, second.Cached, len(r.farm.Builds()))
			}
		})
	}
}

func TestTheCacheAnswersWhileTheFarmIsAway(t *testing.T) {
	onFarm(t, nil, func(r *rig) {
		r.run(job{Name: "a"})
		r.farm.Set(func(s *settings) { s.Away = true })
		time.Sleep(later)
		r.right(r.run(job{Name: "a"}))
		if !errors.Is(r.run(job{Name: "b"}).err, api.ErrNoCluster) {
			r.Error("a new action does not say that the farm is away")
		}
		if _, err := pipeline.New(r.life, r.config); !errors.Is(err, api.ErrNoCluster) {
			r.Errorf("a new pipeline: %v", err)
		}
	})
}

// missing returns the blobs that an error tells a client to upload.
func missing(err error) (subjects []string) {
	for _, detail := range status.Convert(err).Details() {
		for _, v := range detail.(*errdetails.PreconditionFailure).Violations {
			subjects = append(subjects, v.Subject)
		}
	}
	return subjects
}

func names(err error, raw []byte) bool {
	return slices.Equal(missing(err), []string{"blobs/" + cas.Of(raw).String()})
}

func TestMissingBlobsAreNamed(t *testing.T) {
	j := job{Name: "a"}
	for i, raw := range j.Blobs() {
		onFarm(t, nil, func(r *rig) {
			a := pipeline.Action{Name: r.farm.Upload(j)}
			r.farm.Lose(raw)
			if err := r.execute(j, a).wait().err; !names(err, raw) {
				r.Errorf("without blob %d: %v, which names %q", i, err, missing(err))
			}
			r.right(r.run(j))
		})
	}
}

func TestBuildsWithoutAResult(t *testing.T) {
	for end, code := range map[build.State]codes.Code{
		build.NoBids: codes.Unavailable, build.Expired: codes.Unavailable, build.TooFew: codes.Unavailable,
		build.Cancelled: codes.Canceled, build.Failed: codes.FailedPrecondition,
	} {
		onFarm(t, func(s *settings, _ *pipeline.Order) { s.Ends = end }, func(r *rig) {
			r.fails(r.run(job{Name: "a"}), code, "ended "+end.String())
			r.built(0, 1)
		})
	}
}

// Bazel ended a whole build because the workers had stood still for 22 s.
func TestInterruptedBuildIsUnavailable(t *testing.T) {
	onFarm(t, func(s *settings, _ *pipeline.Order) { s.Ends, s.Interrupted = build.Failed, true }, func(r *rig) {
		r.fails(r.run(job{Name: "a"}), codes.Unavailable, "workers were silent")
	})
}

func TestARefusalWhileWorkersAreAbsentIsUnavailable(t *testing.T) {
	for _, code := range []build.Code{build.CodeTooFew, build.CodePlatform} {
		onFarm(t, func(s *settings, _ *pipeline.Order) {
			s.Refuse, s.Absent = &api.RefusedError{Code: code, Detail: "no"}, true
		}, func(r *rig) {
			r.fails(r.run(job{Name: "a"}), codes.Unavailable, "no")
		})
	}
}

func TestRefusals(t *testing.T) {
	const lasts = 3 * pipeline.WorkersTimeout
	refused := func(code build.Code) error { return &api.RefusedError{Code: code, Detail: "no"} }
	for _, c := range []struct {
		refusal error
		after   time.Duration // the action fails; -1 if it waits to the end
	}{
		{refused(build.CodeBusy), -1}, {refused(build.CodeNotReady), -1}, {status.Error(codes.ResourceExhausted, "too many calls"), -1},
		{refused(build.CodeTooFew), pipeline.WorkersTimeout}, {refused(build.CodePlatform), pipeline.WorkersTimeout},
		{refused(build.CodeFunds), time.Second}, {refused(build.CodeMalformed), 0},
	} {
		onFarm(t, func(s *settings, _ *pipeline.Order) { s.Refuse = c.refusal }, func(r *rig) {
			a := r.begin(job{Name: "a"}, pipeline.Action{})
			time.Sleep(lasts)
			r.farm.Set(func(s *settings) { s.Refuse = nil })
			if c.after < 0 {
				r.right(a)
			} else {
				r.fails(a, codes.FailedPrecondition, "no")
				if a.took != c.after {
					r.Errorf("%v: the action fails after %v, want %v", c.refusal, a.took, c.after)
				}
			}
		})
	}
}

// Rules 8 and older deliver a result that two validators contradict.
func TestContradictedResultsAreKeptBack(t *testing.T) {
	for _, forged := range []int{1, assurancepb.MaxResubmissions + 1} {
		onFarm(t, func(s *settings, _ *pipeline.Order) { s.Rules = build.RulesGuarded }, func(r *rig) {
			c := r.run(job{Name: "a", Forged: forged})
			if forged == 1 {
				r.right(c)
			} else {
				r.fails(c, codes.FailedPrecondition, "contradicted")
			}
			builds, notes := r.farm.Builds(), r.farm.Answers()
			if len(notes) != forged || !notes[0].Withheld || notes[0].Build != builds[0].ID || len(builds) != min(forged, assurancepb.MaxResubmissions)+1 {
				r.Errorf("%d forgeries: %d builds, and the record has %+v", forged, len(builds), notes)
			}
		})
	}
}

func TestCancellingALoneAction(t *testing.T) {
	for cause, cancels := range map[error]int{pipeline.ErrCancelled: 1, context.Canceled: 0} { // the second is a server that stops
		onFarm(t, nil, func(r *rig) {
			c := r.beginAll(jobs("a", 1, long))[0]
			c.cancel(cause)
			time.Sleep(time.Second)
			if got := fakefarm.Told[*build.Cancel](r.farm); !errors.Is(c.wait().err, context.Canceled) || len(got) != cancels || !r.Idle() {
				r.Errorf("%v: the call ends with %v, and %d builds are cancelled; idle: %v", cause, c.err, len(got), r.Idle())
			}
		})
	}
}

func TestTheLogOfARunningBuild(t *testing.T) {
	onFarm(t, nil, func(r *rig) {
		r.beginAll(jobs("a", 1, long))
		var log []byte
		err := r.ReadLog(r.life, r.farm.Builds()[0].ID, func(text []byte, _ bool) error { log = append(log, text...); return nil })
		if err != nil || string(log) != string(fakefarm.Printed("a0")) {
			r.Errorf("%q, %v", log, err)
		}
	})
}

// view is the blobs of a user.
type view struct{ *fakefarm.Store }

func (v view) Holds(ctx context.Context, action cas.Digest) error {
	if gone, _ := v.Missing(ctx, []cas.Digest{action}); len(gone) > 0 {
		return &visibility.MissingError{Digests: gone}
	}
	return nil
}

// Share stores the names of the blobs, so that shared finds them.
func (v view) Share(_ context.Context, ds []cas.Digest) error {
	for _, d := range ds {
		v.Add([]byte(d.Hash))
	}
	return nil
}

func shared(u *pipeline.User, r *repb.ActionResult) bool {
	_, err := u.Blobs.(view).Read(cas.Of([]byte(r.OutputFiles[0].Digest.Hash)))
	return err == nil
}

// userWith returns a user who has uploaded jobs.
func userWith(id byte, jobs ...job) *pipeline.User {
	v := view{fakefarm.NewStore()}
	for _, j := range jobs {
		v.Add(j.Blobs()[0])
	}
	return &pipeline.User{ID: build.ID{id}, Blobs: v}
}

func TestUsersHaveTheirOwnBlobsAndResults(t *testing.T) {
	onFarm(t, nil, func(r *rig) {
		j := job{Name: "a"}
		ann, bob := userWith(1, j), userWith(2)
		first := r.begin(j, pipeline.Action{User: ann})
		r.right(first)
		if !shared(ann, first.Result) || shared(bob, first.Result) {
			r.Error("the output is not only its user's")
		}
		if err := r.begin(j, pipeline.Action{User: bob}).wait().err; !names(err, j.Blobs()[0]) {
			r.Errorf("another user's action: %v", err)
		}
		if !r.begin(j, pipeline.Action{User: ann}).wait().Cached {
			r.Error("a user does not get their own result again")
		}
	})
}

// A build does not say for which user it runs. A user who waited for an unknown execution got the build of another
// one, with its log and with a result that nobody else can make, such as a key.
func TestAUserNeverResumesAnothersBuild(t *testing.T) {
	onFarm(t, nil, func(r *rig) {
		j := job{Name: "keygen", Flaky: assurance.NotReproducible}
		ann := r.begin(j, pipeline.Action{User: userWith(1, j)}).wait()
		bob := r.begin(j, pipeline.Action{User: userWith(2, j), Resumed: true}).wait()
		if hers, his := r.farm.Output(ann.Result), r.farm.Output(bob.Result); hers == his || !strings.HasPrefix(his, "run") {
			r.Errorf("the users have %q and %q", hers, his)
		}
	})
}
