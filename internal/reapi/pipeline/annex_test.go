package pipeline_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/fakefarm"
)

func (r *rig) stores(text string) bool {
	_, err := r.farm.Read(cas.Of([]byte(text)))
	return err == nil
}

func (r *rig) compared(c *call) pipeline.Compared {
	said := fakefarm.Auxiliary(r, c.Result)
	return pipeline.Compared{Stdout: said["gavel-stdout-compared"] == "true", Stderr: said["gavel-stderr-compared"] == "true", Reports: said["gavel-reports"] == "true"}
}

func TestStreamsComeApartAndByDigest(t *testing.T) {
	large := strings.Repeat("x", pipeline.MaxInlineBytes)
	onFarm(t, nil, func(r *rig) {
		r.learn()
		all := jobs("row", 5, short)
		for i := range all {
			all[i].Warns = fmt.Sprint("warning ", i)
		}
		all[0].Warns, all[1].Warns = "", large
		for _, c := range r.beginAll(all) {
			r.right(c)
			got, inlined := c.Result, c.job.Warns
			if inlined == large {
				inlined = "" // never a part of it
			}
			if string(got.StderrRaw) != inlined || got.StderrDigest.Hash != cas.Of([]byte(c.job.Warns)).Hash || got.StdoutDigest.Hash != cas.Of(fakefarm.Printed(c.job.Name)).Hash {
				r.Errorf("%s has the streams %v, %v and %.20q", c.job.Name, got.StdoutDigest, got.StderrDigest, got.StderrRaw)
			}
			if said := r.compared(c); !said.Stdout || said.Stderr || said.Reports {
				r.Errorf("%s is marked %v", c.job.Name, said)
			}
		}
	})
}

// The coordinators of a priced pool get in the clear only what their action cache has always had.
func TestAPricedPoolKeepsStreamsEncrypted(t *testing.T) {
	for _, c := range []struct {
		job
		ownKey, readable bool
	}{
		{job{Warns: "of a success"}, true, true},
		{job{Warns: "of a failure", Exit: 1}, true, false},
		{job{Warns: "not to be cached", NoCache: true}, true, false},
		{job{Warns: "before a timeout", Takes: later}, true, false},
		{job{Warns: strings.Repeat("x", 2*pipeline.MaxInlineBytes)}, true, false},
		{job{Warns: "under a token", Exit: 1}, false, true},
	} {
		onFarm(t, func(s *settings, _ *pipeline.Order) { s.Price = 1 }, func(r *rig) {
			c.Name, r.config.OwnKey = "a", c.ownKey
			r.restart()
			first := r.run(c.job)
			open := first.Sealed[cas.Of([]byte(c.Warns))]
			if first.err != nil || r.stores(c.Warns) != c.readable || (open == nil) != c.readable {
				r.Fatalf("%.20s: the store has it: %v; sealed: %v; %v", c.Warns, r.stores(c.Warns), first.Sealed, first.err)
			}
			if open != nil {
				if plain, err := open(r.Context()); string(plain) != c.Warns {
					r.Errorf("%.20s opens as %.20q: %v", c.Warns, plain, err)
				}
			}
			if again := r.run(c.job); again.Cached != (c.readable && c.Exit == 0) {
				r.Errorf("%.20s: cached is %v", c.Warns, again.Cached)
			}
		})
	}
}

// An output that was not made may be one that the client does not need. One that the farm refuses fails the action.
func TestMissingOutputs(t *testing.T) {
	for _, j := range []job{
		{Name: "a", Lacks: "gavel: the output \"out/a\" was not made\n"},
		{Name: "a", Lacks: "gavel: \"out/a\" is a symlink out of the build\n", Refused: true},
	} {
		onFarm(t, nil, func(r *rig) {
			c := r.run(j)
			if c.err != nil || (c.Result.ExitCode == 1) != j.Refused || len(c.Result.OutputFiles) > 0 {
				r.Fatalf("after %q: %v, %v", j.Lacks, c.Result, c.err)
			}
			if (status.Code(c.Fault()) == codes.FailedPrecondition) != j.Refused || string(c.Result.StdoutRaw) != string(fakefarm.Printed("a")) {
				r.Errorf("after %q: %v, and the command printed %q", j.Lacks, c.Fault(), c.Result.StdoutRaw)
			}
		})
	}
}

func TestWhatACommandPrintsIsNoExitCode(t *testing.T) {
	onFarm(t, nil, func(r *rig) {
		c := r.run(job{Name: "a\ngavel: \"out\" is a symlink out of the build", Lacks: "not made"})
		if c.err != nil || c.Result.ExitCode != 0 || c.Fault() != nil {
			r.Errorf("%v, %v", c.Result, c.err)
		}
	})
}

func TestUncomparedFilesComeBackMarked(t *testing.T) {
	for _, j := range []job{{Name: "test", Test: true}, {Name: "hangs", Takes: 2 * time.Hour}} {
		onFarm(t, nil, func(r *rig) {
			c := r.run(j)
			r.right(c)
			if !r.compared(c).Reports || len(c.Manifest.Outputs) > 0 || (status.Code(c.Fault()) == codes.DeadlineExceeded) == j.Test {
				r.Errorf("%s is marked %v, has the manifest %v and the fault %v", j.Name, r.compared(c), c.Manifest, c.Fault())
			}
		})
	}
}

func TestAnActionWithAGarbledStreamCanBeTriedAgain(t *testing.T) {
	onFarm(t, func(s *settings, _ *pipeline.Order) { s.Price = 1 }, func(r *rig) {
		j := job{Name: "a", Garbled: true}
		if c := r.run(j); status.Code(c.err) != codes.Unavailable {
			r.Errorf("the first try ends with %v", c.err)
		}
		r.right(r.run(j))
	})
}
