package actioncache

import (
	"bytes"
	"context"
	"io"
	"log/slog"
	"maps"
	"testing"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/protocol/sideoutputs"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/reapi/platform"
	"gavel/internal/store/rows"
	"gavel/internal/testkit/kvtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

var owner, other, stranger = build.ID{1}, build.ID{2}, build.ID{3}

// world is a farm with one action and one build of it.
type world struct {
	t       *testing.T
	server  *Server
	caller  build.ID
	blobs   map[cas.Digest][]byte
	readers map[build.ID]bool // who can read all inputs
	shared  map[build.ID]int  // blobs that each account was given
	build   *build.Build
	action  *repb.Digest
	result  *repb.ActionResult
	order   assurance.Order // of every caller
	farms   *action.Action  // the action as the farm builds it
}

func newWorld(t *testing.T, verdict build.State) *world {
	t.Helper()
	w := &world{t: t, caller: owner, blobs: map[cas.Digest][]byte{}, readers: map[build.ID]bool{owner: true}, shared: map[build.ID]int{}}
	w.server = New(Config{
		Platforms: func(build.ID) platform.Farm { return platform.Farm{} },
		Entries:   OpenEntries(kvtest.Open(t), nil), Caller: func(context.Context) ([32]byte, error) { return w.caller, nil }, Known: func(a build.ID) bool { return a != stranger }, Blobs: w, Log: slog.New(slog.DiscardHandler),
		Build: func(context.Context, build.ID) (*build.Build, error) { return w.build, nil },
		Order: func(context.Context) assurance.Order { return w.order },
	})
	m := &build.Manifest{Status: build.StatusExited, Outputs: []build.Output{
		{Path: "dir", Type: build.OutputDir}, {Path: "dir/inner", Type: build.OutputFile, Digest: [32]byte{7}, Size: 1}, {Path: "out", Type: build.OutputFile, Digest: [32]byte{8}, Size: 1},
	}}
	w.build = &build.Build{
		ID: build.ID{5}, Requester: owner, State: build.Settled, Verdict: verdict,
		Terms: build.Terms{Pool: "default", Validators: 2},
	}
	w.declares("dir", "out")
	w.delivers(m)
	var err error
	if w.result, _, _, err = pipeline.ResultOf(w.farms, m, &saidRun); err != nil {
		t.Fatal(err)
	}
	w.result.StdoutRaw, w.result.ExecutionMetadata = []byte("said"), &repb.ExecutedActionMetadata{Worker: pipeline.WorkerOf(w.build.ID)}
	return w
}

// declares gives the world an action with these outputs.
func (w *world) declares(outputs ...string) {
	command := w.put(&repb.Command{Arguments: []string{"make"}, OutputPaths: outputs})
	w.action = w.put(&repb.Action{CommandDigest: command, InputRootDigest: w.put(&repb.Directory{})})
	p, err := pipeline.Prepare(w.t.Context(), cas.InProcess{Store: view{w}}, platform.Farm{}, w.blobs[w.digest(w.action)], w.blobs[w.digest(command)])
	if err != nil {
		w.t.Fatal(err)
	}
	w.farms, w.build.Terms.ActionDigest = p.Action, p.Action.Digest.Sum()
}

// saidRun is the side output of each command.
var saidRun = sideoutputs.Run{Stdout: sideoutputs.Stream{Plain: sideoutputs.BlobOf(cas.Of([]byte("said")))}}

// delivers has the builder and its validators get a result, which the build delivers.
func (w *world) delivers(m *build.Manifest) {
	b := w.build
	w.blobs[cas.Of(m.Bytes())], b.Attempts = m.Bytes(), nil
	x := &sideoutputs.Annex{Runs: []sideoutputs.Run{saidRun, saidRun}} // enough for asShift
	w.blobs[cas.Of(wire.Encode(x))], w.blobs[saidRun.Stdout.Plain.Digest()] = wire.Encode(x), []byte("said")
	for seat := range byte(3) {
		b.Attempts = append(b.Attempts, build.Attempt{Worker: build.ID{seat}, State: build.AttemptOpened, Stored: true, Opening: build.Opening{Summary: m.Summarise(), Annex: x.Name()}})
	}
	if b.Verdict == build.Unsampled {
		b.Sampling, b.Attempts = build.SampledOut, b.Attempts[:1]
	}
	b.Delivers, b.Delivered = true, b.Attempts[0].Result()
}

func (w *world) put(m proto.Message) *repb.Digest {
	raw, err := proto.Marshal(m)
	if err != nil {
		w.t.Fatal(err)
	}
	w.blobs[cas.Of(raw)] = raw
	return cas.Of(raw).Proto()
}

func (w *world) digest(p *repb.Digest) cas.Digest {
	d, err := cas.FromProto(p)
	if err != nil {
		w.t.Fatal(err)
	}
	return d
}

// Encoded implements Blobs.
func (w *world) Encoded(_ context.Context, _ build.ID, d cas.Digest) (raw, command []byte, err error) {
	var m repb.Action
	if err := proto.Unmarshal(w.blobs[d], &m); err != nil {
		return nil, nil, err
	}
	return w.blobs[d], w.blobs[w.digest(m.CommandDigest)], nil
}

// Manifest implements Blobs.
func (w *world) Manifest(_ context.Context, _ build.ID, d cas.Digest) (*build.Manifest, error) {
	var m build.Manifest
	return &m, wire.Decode(w.blobs[d], &m)
}

// Holds implements Blobs.
func (w *world) Holds(_ context.Context, account build.ID, d cas.Digest) error {
	if !w.readers[account] {
		return cas.NotFound(d)
	}
	return nil
}

// Share implements Blobs.
func (w *world) Share(_ context.Context, account build.ID, ds []cas.Digest) error {
	w.shared[account] = len(ds)
	return nil
}

// View implements Blobs.
func (w *world) View(build.ID) cas.Store { return view{w} }

type view struct{ *world }

func (v view) Missing(context.Context, []cas.Digest) ([]cas.Digest, error) { return nil, nil }
func (v view) Put(context.Context, cas.Digest, io.Reader) error            { return nil }
func (v view) Open(_ context.Context, d cas.Digest) (io.ReadCloser, error) {
	return io.NopCloser(bytes.NewReader(v.blobs[d])), nil
}

func (w *world) update() error {
	_, err := w.server.UpdateActionResult(w.t.Context(), &repb.UpdateActionResultRequest{ActionDigest: w.action, ActionResult: w.result})
	return err
}

func (w *world) get(as build.ID) (*repb.ActionResult, error) {
	w.caller = as
	return w.server.GetActionResult(w.t.Context(), &repb.GetActionResultRequest{ActionDigest: w.action})
}

func TestOthersGetWhatWasVerifiedAndWhoseInputsTheyRead(t *testing.T) {
	for _, c := range []struct {
		verdict build.State
		reads   bool
		want    codes.Code
	}{
		{build.Agreed, true, codes.OK}, {build.Judged, true, codes.OK}, {build.Agreed, false, codes.NotFound},
		{build.Unsampled, true, codes.NotFound}, {build.NonDeterministic, true, codes.NotFound},
	} {
		w := newWorld(t, c.verdict)
		w.readers[other] = c.reads
		if err := w.update(); err != nil {
			t.Fatal(err)
		}
		if r, err := w.get(owner); err != nil || string(r.StdoutRaw) != "said" {
			t.Errorf("%v: its owner gets %v, %v", c.verdict, r, err)
		}
		r, err := w.get(other)
		if status.Code(err) != c.want {
			t.Errorf("%v, inputs readable %v: another account gets %v", c.verdict, c.reads, err)
		}
		if err == nil && (len(r.StdoutRaw) > 0 || w.shared[other] != 3) {
			t.Errorf("%v: another account sees %q and was given %d blobs, want two files and a tree", c.verdict, r.StdoutRaw, w.shared[other])
		}
	}
}

// Only what the farm delivered for this very action gets in.
func TestCacheTakesNothingElse(t *testing.T) {
	for name, change := range map[string]func(*world){
		"another's build":   func(w *world) { w.caller = other },
		"a running build":   func(w *world) { w.build.State = build.Running },
		"another action":    func(w *world) { w.build.Terms.ActionDigest = build.ID{9} },
		"nothing delivered": func(w *world) { w.build.Attempts[0].Stored = false },
		"another output":    func(w *world) { w.result.OutputFiles[0].Digest = cas.Of([]byte("forged")).Proto() },
		"another exit code": func(w *world) { w.result.ExitCode = 1 },
		"one output less":   func(w *world) { w.result.OutputFiles = nil },
		"more than outputs": func(w *world) { w.result.StderrRaw = []byte("x") },
		"no build":          func(w *world) { w.result.ExecutionMetadata.Worker = "me" },
	} {
		w := newWorld(t, build.Agreed)
		change(w)
		if err := w.update(); err == nil {
			t.Errorf("%s: taken", name)
		}
		if _, err := w.get(owner); status.Code(err) != codes.NotFound {
			t.Errorf("%s: the cache then answers %v", name, err)
		}
	}
}

// A hit must meet the caller's order, also if the entry is the caller's own.
func TestHitsMeetTheOrder(t *testing.T) {
	contradict := func(w *world) {
		for i := range w.build.Attempts[1:] {
			w.build.Attempts[1+i].Opening.Summary.Content = build.ID{9}
		}
	}
	withdraw := func(w *world) {
		w.server.config.Release = func(context.Context, build.ID, build.ID, int, assurance.Order) error { return assurance.ErrWithdrawn }
	}
	for name, c := range map[string]struct {
		verdict build.State
		order   assurance.Order
		change  func(*world)
		hit     bool
	}{
		"unsampled, for an order that samples": {build.Unsampled, assurance.Order{Pool: "default"}, nil, true},
		"unsampled, for a full order":          {build.Unsampled, assurance.Order{Validators: 1}, nil, false},
		"as many validators":                   {build.Agreed, assurance.Order{Validators: 2}, nil, true},
		"more validators":                      {build.Agreed, assurance.Order{Validators: 3}, nil, false},
		"another pool":                         {build.Agreed, assurance.Order{Pool: "mine"}, nil, false},
		"a time stamp":                         {build.NonDeterministic, assurance.Order{Validators: 2}, nil, true},
		"contradicted":                         {build.EnvironmentDependent, assurance.Order{}, contradict, false},
		"withdrawn":                            {build.Agreed, assurance.Order{}, withdraw, false},
	} {
		w := newWorld(t, c.verdict)
		if err := w.update(); err != nil {
			t.Fatal(err)
		}
		w.order = c.order
		if c.change != nil {
			c.change(w)
		}
		if _, err := w.get(owner); (err == nil) != c.hit || err != nil && (status.Code(err) != codes.NotFound || w.shared[owner] > 0) {
			t.Errorf("%s: %v, and %d blobs were shared", name, err, w.shared[owner])
		}
	}
}

// asShift makes the build a shift whose row 1 is the action, and has the result name a row.
func (w *world) asShift(row int) {
	t := w.t
	another := *w.farms
	another.Argv = []string{"forge"}
	shift, blobs, err := action.NewShift([]*action.Action{&another, w.farms}, 2*action.RowMillis)
	if err != nil {
		t.Fatal(err)
	}
	maps.Copy(w.blobs, blobs)
	one, err := w.Manifest(t.Context(), owner, cas.OfSum(w.build.Attempts[0].Opening.Summary.Content, int64(w.build.Attempts[0].Opening.Summary.ManifestBytes)))
	if err != nil {
		t.Fatal(err)
	}
	m, ends, err := action.Joined([]*build.Manifest{one, one})
	if err != nil {
		t.Fatal(err)
	}
	w.blobs[cas.Of(ends)], w.build.Terms.ActionDigest, w.build.Terms.ActionBytes = ends, shift.Digest.Sum(), uint64(shift.Digest.Size)
	w.delivers(m)
	w.result.ExecutionMetadata.Worker = pipeline.RowOf(w.build.ID, row)
}

// Two rows of a shift have the same result. The cache takes it only from the row that has the action.
func TestARowMustBeTheAction(t *testing.T) {
	for row, want := range []codes.Code{codes.InvalidArgument, codes.OK, codes.InvalidArgument} {
		w := newWorld(t, build.Agreed)
		w.asShift(row)
		if err := w.update(); status.Code(err) != want {
			t.Errorf("row %d: %v, want %v", row, err, want)
		}
	}
}

// A damaged entry costs another build, and nothing more.
func TestDamagedEntryIsNone(t *testing.T) {
	w := newWorld(t, build.Agreed)
	if err := w.update(); err != nil {
		t.Fatal(err)
	}
	w.change(func(r *rows.Row) { r.Content = r.Content[:len(r.Content)/2] })
	if _, err := w.get(owner); status.Code(err) != codes.NotFound {
		t.Errorf("a damaged entry: %v", err)
	}
}

// change changes all rows of the cache, and returns their number.
func (w *world) change(do func(*rows.Row)) (n int) {
	w.t.Helper()
	table := w.server.set.Table
	if err := table.Scan(w.t.Context(), nil, func(r rows.Row) error { n++; do(&r); return table.Put(r) }); err != nil {
		w.t.Fatal(err)
	}
	return n
}

// Entries that nobody uses for long are swept. The owner's use also keeps the entry for others.
func TestUnusedEntriesGo(t *testing.T) {
	w := newWorld(t, build.Agreed)
	if err := w.update(); err != nil {
		t.Fatal(err)
	}
	age := func(r *rows.Row) { r.Time = time.Now().Add(-48 * time.Hour) }
	w.change(age)
	if _, err := w.get(owner); err != nil {
		t.Fatal(err)
	}
	for _, want := range []int{2, 0} {
		if err := w.server.Sweep(t.Context(), time.Now().Add(-24*time.Hour)); err != nil {
			t.Fatal(err)
		}
		if left := w.change(age); left != want {
			t.Errorf("a sweep leaves %d entries, want %d", left, want)
		}
	}
}

// A newer result replaces both entries of an older one.
func TestEntriesAreReplaced(t *testing.T) {
	s, keys := OpenEntries(kvtest.Open(t), nil), []string{keyOf(cas.Empty, nil), keyOf(cas.Empty, &owner)}
	for _, result := range []string{"older", "newer"} {
		content := wire.Encode(&entry{Result: []byte(result)})
		if err := s.Write(content, keys...); err != nil {
			t.Fatal(err)
		}
		for _, key := range keys {
			if got, err := s.Read(key, time.Time{}); err != nil || !bytes.Equal(got, content) {
				t.Errorf("%s has %q (%v), want %q", key, got, err, content)
			}
		}
	}
}

func TestStrangersAreRefused(t *testing.T) {
	w := newWorld(t, build.Agreed)
	w.caller = stranger
	_, err := w.server.GetActionResult(t.Context(), &repb.GetActionResultRequest{ActionDigest: w.action})
	if status.Code(err) != codes.PermissionDenied {
		t.Errorf("a key without an account: %v", err)
	}
}

func TestIsolatedResultAnswersOnlyItsOwner(t *testing.T) {
	w := newWorld(t, build.Agreed)
	w.build.Isolated, w.readers[other] = true, true
	if err := w.update(); err != nil {
		t.Fatal(err)
	}
	if _, err := w.get(owner); err != nil {
		t.Errorf("its owner gets %v", err)
	}
	if _, err := w.get(other); status.Code(err) != codes.NotFound {
		t.Errorf("another account gets %v", err)
	}
}

// In a shift that is not reproducible, other accounts get a row that nobody disputes, and only its owner a flaky one.
func TestTheCacheJudgesByTheRow(t *testing.T) {
	for name, c := range map[string]struct {
		first, recheck string // the digests of the row, by seat; the other row is flaky
		own, others    bool
	}{
		"undisputed":   {"aaa", "aaa", true, true},
		"flaky":        {"abc", "def", true, false},
		"contradicted": {"abb", "cbb", false, false},
		"unexplained":  {"aab", "aab", false, false},
	} {
		w := newWorld(t, build.NonDeterministic)
		w.asShift(1)
		w.readers[other] = true
		b := w.build
		b.Rules = build.RulesAssured
		for i, digest := range []byte(c.first + c.recheck) {
			if i >= 3 {
				b.Attempts = append(b.Attempts, build.Attempt{Worker: b.Attempts[i-3].Worker, Round: build.RoundRecheck, State: build.AttemptOpened})
			}
			a := &b.Attempts[i]
			a.Seat, a.Opening.Rows = uint32(i%3), []build.ID{{byte(i)}, {digest}}
			a.Opening.Summary.Shape[0] ^= byte(i)
		}
		if err := w.update(); err != nil {
			t.Fatalf("%s: %v", name, err)
		}
		r, own := w.get(owner)
		if marked := pipeline.IsNotReproducible(r); marked != (name == "flaky") {
			t.Errorf("%s: marked as not reproducible: %v", name, marked)
		}
		_, others := w.get(other)
		if (own == nil) != c.own || (others == nil) != c.others {
			t.Errorf("%s: its owner gets %v, and others %v", name, own, others)
		}
	}
}

// An outsider of a private farm gets no result of the farm's own accounts, although it has the inputs.
func TestOutsidersGetNoResultsOfStrangers(t *testing.T) {
	w := newWorld(t, build.Agreed)
	w.readers[other] = true
	if err := w.update(); err != nil {
		t.Fatal(err)
	}
	for _, outsider := range []bool{true, false} {
		w.server.config.Teammate = func(account build.ID, _ string) raftfsm.Teammate {
			return raftfsm.Teammate{Outsider: outsider && account == other}
		}
		if _, err := w.get(other); (status.Code(err) == codes.NotFound) != outsider || !outsider && err != nil {
			t.Errorf("outsider %v: %v", outsider, err)
		}
	}
}
