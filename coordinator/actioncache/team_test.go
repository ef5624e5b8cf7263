package actioncache

import (
	"bytes"
	"context"
	"io"
	"maps"
	"slices"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

var mate = build.ID{4}

// team is a world in which owner and mate are a team. Its store lacks what nobody has put there.
type team struct {
	*world
	members map[build.ID]raftfsm.Teammate
	heard   map[build.ID][]*gavelv1.UploadedResult
}

func newTeam(t *testing.T, verdict build.State, uploads bool) *team {
	w := &team{world: newWorld(t, verdict), heard: map[build.ID][]*gavelv1.UploadedResult{}, members: map[build.ID]raftfsm.Teammate{
		owner: {Name: "ann", Team: "web", Uploads: uploads}, mate: {Name: "ben", Team: "web", Uploads: uploads}, other: {Name: "eve"},
	}}
	c := &w.server.config
	c.Blobs, c.Teammate = w, func(account build.ID, _ string) raftfsm.Teammate { return w.members[account] }
	c.Note = func(_ context.Context, account build.ID, u *gavelv1.UploadedResult) error {
		w.heard[account] = append(w.heard[account], proto.CloneOf(u))
		return nil
	}
	w.makes(0, "right")
	return w
}

// makes has the build end with a code, and deliver the file out.
func (w *team) makes(code int32, content string) {
	m := &build.Manifest{Status: build.StatusExited, Outputs: []build.Output{
		{Path: "out", Type: build.OutputFile, Digest: cas.Of([]byte(content)).Sum(), Size: uint64(len(content))},
	}}
	if code != 0 {
		m.ExitCode = 1
	}
	w.delivers(m)
	made := w.made(content)
	w.result.ExitCode, w.result.OutputFiles, w.result.OutputDirectories = code, made.OutputFiles, nil
}

// made returns a result whose file out is in the store.
func (w *team) made(content string) *repb.ActionResult {
	d := cas.Of([]byte(content))
	w.blobs[d] = []byte(content)
	return &repb.ActionResult{OutputFiles: []*repb.OutputFile{{Path: "out", Digest: d.Proto()}}}
}

// View implements Blobs.
func (w *team) View(build.ID) cas.Store { return exact(w.blobs) }

type exact map[cas.Digest][]byte

func (s exact) Missing(_ context.Context, ds []cas.Digest) ([]cas.Digest, error) {
	return slices.DeleteFunc(slices.Clone(ds), func(d cas.Digest) bool { return s[d] != nil || d == cas.Empty }), nil
}

func (s exact) Put(_ context.Context, d cas.Digest, r io.Reader) (err error) {
	s[d], err = io.ReadAll(r)
	return err
}

// PutAll implements cas.Batcher, so that no two goroutines write the map.
func (s exact) PutAll(_ context.Context, blobs []cas.Content) []error {
	for _, b := range blobs {
		s[b.Digest] = b.Data
	}
	return make([]error, len(blobs))
}

func (s exact) Open(_ context.Context, d cas.Digest) (io.ReadCloser, error) {
	if s[d] == nil && d != cas.Empty {
		return nil, cas.NotFound(d)
	}
	return io.NopCloser(bytes.NewReader(s[d])), nil
}

// from returns the context of a call that a proxy makes for an account.
func (w *team) from(account build.ID, origin assurancepb.Origin) context.Context {
	w.caller = account
	ctx := w.t.Context()
	switch origin {
	case assurancepb.Client:
		ctx = assurancepb.AsClient(ctx)
	case assurancepb.Execute:
		ctx = assurancepb.AsExecute(ctx, cas.Digest{})
	}
	md, _ := metadata.FromOutgoingContext(ctx)
	return metadata.NewIncomingContext(ctx, md)
}

func (w *team) offer(account build.ID, origin assurancepb.Origin, instance string, r *repb.ActionResult) error {
	_, err := w.server.UpdateActionResult(w.from(account, origin), &repb.UpdateActionResultRequest{InstanceName: instance, ActionDigest: w.action, ActionResult: r})
	return err
}

func (w *team) must(err error) {
	w.t.Helper()
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *team) built() {
	w.t.Helper()
	w.must(w.offer(owner, assurancepb.Execute, "", w.result))
}

// wants checks the file that a look-up returns; "" is a miss.
func (w *team) wants(account build.ID, origin assurancepb.Origin, instance, want string) *repb.ActionResult {
	w.t.Helper()
	q := &repb.GetActionResultRequest{InstanceName: instance, ActionDigest: w.action, InlineOutputFiles: []string{"out"}}
	r, err := w.server.GetActionResult(w.from(account, origin), q)
	var got string
	if err == nil {
		got = string(r.OutputFiles[0].Contents)
	}
	if got != want || want == "" && err == nil {
		w.t.Errorf("%s gets %q (%v) in instance %q, want %q", w.members[account].Name, got, err, instance, want)
	}
	return r
}

func TestATeamSharesResultsWithTheirOutput(t *testing.T) {
	for _, verdict := range []build.State{build.Agreed, build.Unsampled, build.NonDeterministic} {
		w := newTeam(t, verdict, false)
		w.built()
		if r := w.wants(mate, assurancepb.Client, "", "right"); string(r.GetStdoutRaw()) != "said" || w.shared[mate] != 2 { // the file and the standard output
			t.Errorf("%v: a colleague without the inputs gets %v and %d blobs", verdict, r, w.shared[mate])
		}
		w.wants(other, assurancepb.Client, "", "")
		w.order = (assurance.Order{Validators: 1})
		if verdict == build.Unsampled {
			w.wants(mate, assurancepb.Execute, "", "")
		}
		w.order, w.members[mate] = assurance.Order{}, raftfsm.Teammate{Name: "ben"}
		w.wants(mate, assurancepb.Client, "", "")
	}
}

// Please takes the directories of a Tree for blobs of the store.
func TestAHitSharesTheDirectoriesOfItsTrees(t *testing.T) {
	for _, origin := range []assurancepb.Origin{assurancepb.Execute, assurancepb.Client} {
		w := newTeam(t, build.Agreed, true)
		file := w.digest(w.made("f").OutputFiles[0].Digest)
		m := &build.Manifest{Status: build.StatusExited, Outputs: []build.Output{
			{Path: "dir", Type: build.OutputDir}, {Path: "dir/sub", Type: build.OutputDir}, {Path: "dir/sub/f", Type: build.OutputFile, Digest: file.Sum(), Size: 1},
		}}
		w.delivers(m)
		r, trees, _, err := pipeline.ResultOf(w.farms, m, &saidRun)
		w.must(err)
		maps.Copy(w.blobs, trees)
		r.ExecutionMetadata = w.result.ExecutionMetadata
		if origin == assurancepb.Client {
			r.StderrDigest = nil // Bazel names no empty stream
		}
		w.must(w.offer(owner, origin, "", r))
		_, err = w.server.GetActionResult(w.from(mate, assurancepb.Client), &repb.GetActionResultRequest{ActionDigest: w.action})
		w.must(err)
		var tree repb.Tree
		w.must(proto.Unmarshal(w.blobs[w.digest(r.OutputDirectories[0].TreeDigest)], &tree))
		if w.blobs[w.digest(tree.Root.Directories[0].Digest)] == nil || w.shared[mate] != 5 {
			t.Errorf("origin %d: the colleague was given %d blobs, want a file, the standard output, a Tree and two directories of the store", origin, w.shared[mate])
		}
	}
}

func TestIsolatedJobsOnlyRead(t *testing.T) {
	w := newTeam(t, build.Agreed, true)
	w.members[owner] = raftfsm.Teammate{Name: "job", Team: "web", Uploads: true, Isolated: true}
	w.must(w.offer(mate, assurancepb.Client, "", w.made("ben's")))
	w.wants(owner, assurancepb.Client, "", "ben's")
	w.must(w.offer(owner, assurancepb.Client, "", w.made("the job's")))
	w.built()
	w.wants(mate, assurancepb.Client, "", "ben's")
}

// Otherwise any pull request could make gavel confirm fail for the team, with a text of its choice.
func TestNobodyElseHearsOfAnIsolatedJobsUpload(t *testing.T) {
	w := newTeam(t, build.Agreed, true)
	w.members[mate] = raftfsm.Teammate{Name: "job", Team: "web", Uploads: true, Isolated: true}
	w.built()
	w.must(w.offer(mate, assurancepb.Client, "", w.made("poison")))
	if w.withdrawn(mate) != 1 || len(w.heard[owner]) > 0 {
		t.Errorf("the job hears %v, and the builder %v", w.heard[mate], w.heard[owner])
	}
}

func TestUsersOfOneAccountAreNoTeam(t *testing.T) {
	w := newTeam(t, build.Agreed, true)
	first, second := build.ID{1, 1}, build.ID{1, 2}
	w.server.config.AccountOf = func(id build.ID) build.ID { return build.ID{id[0]} }
	w.must(w.offer(first, assurancepb.Execute, "", w.result))
	w.must(w.offer(first, assurancepb.Client, "", w.made("right")))
	w.wants(second, assurancepb.Client, "", "")
	w.wants(mate, assurancepb.Client, "", "right")
}

func TestEachInstanceHasItsResults(t *testing.T) {
	w := newTeam(t, build.Agreed, true)
	w.readers[other] = true
	w.must(w.offer(owner, assurancepb.Client, "a", w.made("mine")))
	w.built()
	for _, account := range []build.ID{owner, mate, other} {
		w.wants(account, assurancepb.Client, "b", "")
	}
	w.wants(mate, assurancepb.Client, "a", "mine")

	w = newTeam(t, build.Agreed, false)
	raw, err := proto.Marshal(w.result)
	w.must(err)
	w.must(w.server.set.Write(wire.Encode(&entry{Owner: owner, Result: raw}), keyOf(w.digest(w.action), &owner))) // as a release does
	w.wants(owner, assurancepb.Client, "b", "right")
}

func TestInliningStaysWithinAMessage(t *testing.T) {
	w := newTeam(t, build.Agreed, false)
	large := string(make([]byte, 3<<20))
	r := w.made(large)
	r.StdoutDigest, r.StderrDigest = r.OutputFiles[0].Digest, w.made("warning").OutputFiles[0].Digest
	inline(t.Context(), w.View(owner), &repb.GetActionResultRequest{InlineStdout: true, InlineOutputFiles: []string{"out"}}, r)
	if len(r.StdoutRaw) != len(large) || len(r.StderrRaw) > 0 || len(r.OutputFiles[0].Contents) > 0 {
		t.Errorf("inline are %d, %d and %d bytes", len(r.StdoutRaw), len(r.StderrRaw), len(r.OutputFiles[0].Contents))
	}
}

// A dropped employee stays in her team as a customer, if the farm also sells.
func TestACustomerGetsOnlyResultsOfPoolsWithPrices(t *testing.T) {
	for priced, want := range map[bool]string{true: "right", false: ""} {
		w := newTeam(t, build.Agreed, true)
		w.declares("out") // only a result with all its outputs is public
		w.server.config.Priced = func(string) bool { return priced }
		w.members[mate] = raftfsm.Teammate{Name: "ben", Team: "web", Uploads: true, Customer: true}
		w.members[other], w.readers[other] = raftfsm.Teammate{Name: "eve", Customer: true}, true
		w.must(w.offer(mate, assurancepb.Client, "", w.made("poison")))
		w.wants(owner, assurancepb.Client, "", "")
		w.built()
		if w.withdrawn(mate) != 0 { // the withdrawal would show the member's command
			t.Errorf("a member's build has judged a customer's upload: %v", w.heard[mate])
		}
		w.wants(other, assurancepb.Execute, "", want)
		w.wants(mate, assurancepb.Execute, "", want)
	}
}
