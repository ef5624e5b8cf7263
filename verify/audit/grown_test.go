package audit

import (
	"context"
	"errors"
	"io"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// written returns the files of a log.
func written(t testing.TB, s *audittest.Served) *overlay {
	t.Helper()
	dir, files := t.TempDir(), map[string][]byte{}
	check(t, s.Write(dir))
	for _, path := range must(ListDir(dir)) {
		if !strings.HasSuffix(path, "/") {
			files[path] = must(os.ReadFile(filepath.Join(dir, path)))
		}
	}
	return &overlay{files: files}
}

func replacesClusterKey(x raftfsm.Item) bool {
	return x.Key != nil && x.Key.Role == raftfsm.RoleCluster && len(x.Key.NewKey) > 0
}

// upTo returns a log as it was when it had n items.
func upTo(s *audittest.Served, n int) *audittest.Served {
	s = s.Copy()
	s.Items = s.Items[:n]
	if !slices.ContainsFunc(s.Items, replacesClusterKey) {
		s.World = new(*s.World)
		s.World.ClusterKey = s.World.FirstClusterKey()
	}
	return must(s, s.Derive())
}

// upToEpoch returns a log as it was when it ended with an epoch.
func upToEpoch(s *audittest.Served, number uint64) *audittest.Served {
	return upTo(s, 1+slices.IndexFunc(s.Items, func(x raftfsm.Item) bool { return x.Epoch != nil && x.Epoch.Number == number }))
}

// noting is a log that notes which files are read.
type noting struct {
	tlog.Source
	paths []string
}

func (n *noting) Read(ctx context.Context, path string, limit int64) ([]byte, error) {
	n.paths = append(n.paths, path)
	return n.Source.Read(ctx, path, limit)
}

// long is a log of more than one tile, in which keys change.
var long = sync.OnceValue(func() *audittest.Served {
	return must(must(audittest.New(audittest.Options{Builds: 90, Seed: 3, Keys: true})).Serve())
})

// A log is audited again and again while it grows by random steps, which end anywhere in an epoch.
func TestAuditResumedAtAnyPointEqualsAWholeOne(t *testing.T) {
	longtest.Slow(t)
	s, rng := long(), rand.New(rand.NewPCG(2, longtest.Seed(t)))
	first := len(upToEpoch(s, 1).Items)
	newKey := slices.IndexFunc(s.Items, replacesClusterKey) // it signs a checkpoint before its epoch has ended
	sizes := []int{first, newKey + 1, len(s.Items)}
	for range longtest.Runs(30, 1) {
		sizes = append(sizes, first+rng.IntN(len(s.Items)-first))
	}
	slices.Sort(sizes)
	k, last := &kept{}, &Report{}
	var since []Note
	for _, n := range sizes {
		log := written(t, upTo(s, n))
		src := &noting{Source: log}
		got := must(Run(t.Context(), src, Options{Resume: k, Since: since}))
		want := must(Run(t.Context(), log, Options{Since: since}))
		if !got.Clean() || asJSON(t, got) != asJSON(t, want) || (got.Resumed > 0) != (last.Epochs > 0) {
			t.Fatalf("%d items, resumed:\n%s\nwhole:\n%s", n, got, want)
		}
		for epoch := range last.Epochs {
			if path := logleaves.EpochPath(epoch + 1); slices.Contains(src.paths, path) {
				t.Errorf("%d items: %s was read again", n, path)
			}
		}
		last, since = got, append(since, Note{"kept", log.files[tlog.CheckpointPath]})
	}

	// Nothing is new. Old checkpoints are compared although their leaves are not read.
	src := &noting{Source: written(t, s)}
	r := must(Run(t.Context(), src, Options{Resume: k, Since: since}))
	old := func(path string) bool {
		return strings.HasPrefix(path, "epoch/") || strings.HasPrefix(path, "vsa/") || path == "tile/entries/000"
	}
	if !r.Clean() || r.Resumed != r.Leaves || r.Leaves <= 256 || slices.ContainsFunc(src.paths, old) {
		t.Errorf("%s\nread: %q", r, src.paths)
	}
	other := []Note{{"other", must(s.Checkpoint(3, [32]byte{1}))}}
	if r := must(Run(t.Context(), src, Options{Resume: k, Since: other})); r.Clean() {
		t.Errorf("the checkpoint of another log: %s", r)
	}
}

func deviates(r *Report, field string) bool {
	return slices.ContainsFunc(r.Deviations, func(d Deviation) bool { return d.Field == field })
}

// A log that had lost its end once passed with a warning, and its state replaced the proof.
func TestLogThatDoesNotExtendTheSavedCheckpointFails(t *testing.T) {
	longtest.Slow(t)
	s := upToEpoch(small(), 3)
	good, short, k := written(t, s), written(t, upToEpoch(s, 2)), &kept{}
	must(Run(t.Context(), good, Options{Resume: k}))

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	if _, err := Run(ctx, &interrupting{short, 1, cancel}, Options{Resume: k}); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}
	for _, o := range []Options{{Resume: k}, {Resume: k}, {Resume: k, Recoveries: []raftfsm.ID{{1}}}} {
		if r := must(Run(t.Context(), short, o)); len(r.Deviations) != 1 || !deviates(r, earlierName+" size") {
			t.Errorf("a shorter log: %s", r)
		}
	}
	if r := must(Run(t.Context(), good, Options{Resume: k})); !r.Clean() {
		t.Errorf("the log itself: %s", r)
	}

	// The checkpoint is saved also if no epoch has ended since the last audit.
	more := written(t, upTo(small(), len(s.Items)+1))
	if r := must(Run(t.Context(), more, Options{Resume: k})); !r.Clean() || r.Epochs != 3 {
		t.Fatal(r)
	}
	if r := must(Run(t.Context(), good, Options{Resume: k})); !deviates(r, earlierName+" size") {
		t.Errorf("without the last leaves: %s", r)
	}
}

func TestStateOfOtherTermsGivesAWholeAudit(t *testing.T) {
	longtest.Slow(t)
	src, k := &overlay{files: begun()}, &kept{}
	must(Run(t.Context(), src, Options{Resume: k}))
	list := func() ([]string, error) { return slices.Sorted(maps.Keys(src.files)), nil }
	for _, c := range []struct {
		says   string
		change func(*resumeState, *Options)
	}{
		{"a different version of the farm's rules", func(r *resumeState, _ *Options) { r.Terms.Rules[0]++ }},
		{"the saved state belongs to cluster", func(r *resumeState, _ *Options) { r.Cluster[0]++ }},
		{"other options", func(_ *resumeState, o *Options) { o.List = list }},
		{"other options", func(_ *resumeState, o *Options) { o.Recoveries = []raftfsm.ID{{1}} }},
		{"failed when it resumed", func(r *resumeState, _ *Options) { r.Ledger.minted++ }},
	} {
		state, o := must(readResume(k.raw)), Options{}
		c.change(state, &o)
		o.Resume = &kept{sealed(wire.Encode(state))}
		if r := must(Run(t.Context(), src, o)); !r.Clean() || r.Resumed != 0 || !strings.Contains(r.String(), c.says) {
			t.Errorf("want %q: %s", c.says, r)
		}
		if r := must(Run(t.Context(), src, o)); r.Resumed == 0 {
			t.Errorf("%s: the state was not replaced: %s", c.says, r)
		}
	}
}

// An audit that had to start at the beginning found an old file changed. The next one skipped that file, and passed.
func TestFindingAmongTheSkippedLeavesIsNotForgotten(t *testing.T) {
	k := &kept{}
	must(Run(t.Context(), &overlay{files: begun()}, Options{Resume: k}))
	bad := &overlay{begun(), logleaves.EpochPath(1), []byte("lost")}
	for _, o := range []Options{{Resume: k, Recoveries: []raftfsm.ID{{1}}}, {Resume: k}} {
		if r := must(Run(t.Context(), bad, o)); !deviates(r, bad.path) {
			t.Error(r)
		}
	}
}

// A resumed audit once took all minted credits for deposits.
func TestSavedLedgerKeepsDepositsApart(t *testing.T) {
	l := newLedger(&raftfsm.Genesis{})
	l.post(&escrow.Movement{Kind: escrow.PaidIn, Amount: 10}, map[raftfsm.ID]bool{})
	l.post(&escrow.Movement{Kind: escrow.Minted, Amount: 1}, map[raftfsm.ID]bool{})
	var saved ledger
	check(t, wire.Decode(wire.Encode(l), &saved))
	var r Report
	saved.reportBooks(&r)
	if r.Clean() || r.Books.Deposits != 10 {
		t.Errorf("%v, %v", r.Books, r.Deviations)
	}
}

func TestCoordinatorsOfAFarmShareAState(t *testing.T) {
	cache := t.TempDir()
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "LocalAppData"} {
		t.Setenv(name, cache)
	}
	genesis := filepath.Join(t.TempDir(), "genesis")
	check(t, os.WriteFile(genesis, wire.Encode(small().Genesis), 0o644))
	audit := func(epochs uint64) *Report {
		r := Request{Served: t.TempDir(), Genesis: genesis, Out: io.Discard}
		check(t, upToEpoch(small(), epochs).Write(r.Served))
		return must(r.Audit(t.Context()))
	}
	first := audit(1)
	if r := audit(2); !r.Clean() || r.Resumed != first.Leaves || !strings.Contains(r.String(), r.Part()) {
		t.Error(r)
	}
	if r := audit(1); r.Clean() || !strings.Contains(r.String(), cache) {
		t.Errorf("the report of a shorter log does not name the state's file: %s", r)
	}
}
