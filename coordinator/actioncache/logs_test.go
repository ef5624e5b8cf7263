package actioncache

import (
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/sideoutputs"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// builtWithLog has the farm deliver the file out, and the output dir as a declared log.
func (w *team) builtWithLog(log string) {
	w.t.Helper()
	file := func(name, content string) []build.Output {
		w.made(content)
		return []build.Output{{Path: name, Type: build.OutputFile, Digest: cas.Of([]byte(content)).Sum(), Size: uint64(len(content))}}
	}
	raw, command, err := w.Encoded(w.t.Context(), owner, w.digest(w.action))
	w.must(err)
	w.farms, err = action.Foreign(raw, command, func(*repb.Platform) (action.Place, error) {
		return action.Place{Root: build.PlatformHost, TimeoutMillis: 1, MaxTimeoutMillis: 1, Logs: []string{"dir"}}, nil
	})
	w.must(err)
	w.build.Terms.ActionDigest = w.farms.Digest.Sum()
	m := &build.Manifest{Status: build.StatusExited, Outputs: file("out", "right")}
	x := &sideoutputs.Annex{Runs: []sideoutputs.Run{{Files: file("dir", log)}}}
	w.delivers(m)
	w.blobs[cas.Of(wire.Encode(x))] = wire.Encode(x)
	w.build.Attempts[0].Opening.Annex = x.Name()
	r, _, _, err := pipeline.ResultOf(w.farms, m, &x.Runs[0])
	w.must(err)
	r.ExecutionMetadata = w.result.ExecutionMetadata
	w.must(w.server.Keep(w.t.Context(), Query{Caller: owner, Action: w.digest(w.action)}, &pipeline.Prepared{Action: w.farms}, r))
}

func (w *team) withLog(content, log string) *repb.ActionResult {
	r := w.made(content)
	r.OutputFiles = append(r.OutputFiles, &repb.OutputFile{Path: "dir", Digest: w.made(log).OutputFiles[0].Digest})
	return r
}

func TestOnlyTheTeamGetsAResultWithALog(t *testing.T) {
	w := newTeam(t, build.Agreed, false)
	w.readers[other] = true
	w.builtWithLog("took 3 s")
	if r, err := w.get(mate); len(r.GetOutputFiles()) != 2 || len(pipeline.LogsOf(r)) != 1 {
		t.Errorf("a teammate gets %v: %v", r, err)
	}
	if r, err := w.get(other); err == nil {
		t.Errorf("another account gets %v", r)
	}
}

func TestAnotherLogWithdrawsNoUpload(t *testing.T) {
	for content, want := range map[string]int{"right": 0, "poison": 1} {
		w := newTeam(t, build.Agreed, true)
		w.must(w.offer(mate, assurancepb.Client, "", w.withLog(content, "took 2 s")))
		w.builtWithLog("took 3 s")
		if got := w.withdrawn(mate); got != want {
			t.Errorf("%d uploads of %q are withdrawn, want %d: %v", got, content, want, w.heard[mate])
		}
	}
}
