package cheat

import (
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"iter"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
	"gavel/worker"
	"gavel/worker/engine"
)

// bench has the parts of an honest worker, which cheats replace: its executor writes one
// output, and its farm takes every command.
type bench struct {
	t      *testing.T
	blobs  map[cas.Digest][]byte
	action cas.Digest
	runs   int // of the honest executor
	begun  int
	sent   []wire.Record
	asked  []*gavelv1.Assignments
	parts  worker.Parts
}

func newBench(t *testing.T, kind string) *bench {
	t.Helper()
	b := &bench{t: t, blobs: make(map[cas.Digest][]byte)}
	a := &action.Action{InputRoot: cas.Of(nil), Argv: []string{"make"}, Outputs: []string{"app"}, Root: "host", TimeoutMillis: 60_000}
	rawAction, rawCommand, err := a.Encode()
	if err != nil {
		t.Fatal(err)
	}
	b.action = cas.Of(rawAction)
	b.blobs[b.action], b.blobs[cas.Of(rawCommand)] = rawAction, rawCommand
	b.parts = worker.Parts{Farm: b, Executor: b, Blobs: b, Simulated: true, Log: slog.New(slog.DiscardHandler)}
	if kind != "" {
		if err := replace(&b.parts, kind); err != nil {
			t.Fatal(err)
		}
	}
	return b
}

// Read implements engine.Reader.
func (b *bench) Read(_ context.Context, d cas.Digest) ([]byte, error) {
	if raw, ok := b.blobs[d]; ok {
		return raw, nil
	}
	return nil, cas.NotFound(d)
}

// Execute implements worker.Executor.
func (b *bench) Execute(ctx context.Context, j *worker.Job) (*worker.Product, error) {
	b.runs++
	heard := j.Begin(ctx)
	if err := engine.ClearDir(j.Outputs()); err != nil {
		return nil, err
	}
	text := []byte("honest bytes")
	m := &build.Manifest{Status: build.StatusExited, Outputs: []build.Output{{Path: "app", Type: build.OutputFile, Digest: sha256.Sum256(text), Size: uint64(len(text))}}}
	return &worker.Product{Manifest: m}, errors.Join(os.WriteFile(filepath.Join(j.Outputs(), "app"), text, 0o400), heard())
}

// Do implements worker.Farm.
func (b *bench) Do(_ context.Context, _ build.Type, payload wire.Record) (*gavelv1.Receipt, error) {
	b.sent = append(b.sent, payload)
	return &gavelv1.Receipt{}, nil
}

// Work implements worker.Farm.
func (b *bench) Work(context.Context) iter.Seq2[*gavelv1.Assignments, error] {
	return func(yield func(*gavelv1.Assignments, error) bool) {
		for _, a := range b.asked {
			if !yield(a, nil) {
				return
			}
		}
		yield(nil, io.EOF)
	}
}

// AppendLog implements worker.Farm.
func (b *bench) AppendLog(context.Context, [32]byte, [32]byte, uint64, [][]byte) (uint64, error) {
	return 0, nil
}

// Rules implements worker.Farm.
func (b *bench) Rules(context.Context) (build.Rules, error) { return build.NewestRules, nil }

// Available implements worker.Farm.
func (b *bench) Available(context.Context) (escrow.Credits, error) { return 0, nil }

// Deliver implements worker.Farm.
func (b *bench) Deliver(context.Context, [32]byte, [32]byte) error { return nil }

// execute makes the worker produce the result of one assignment. It returns the result's
// manifest and the directory of its outputs.
func (b *bench) execute(builder, again bool) (*build.Manifest, string) {
	b.t.Helper()
	return b.run(&worker.Job{Build: build.ID{1}, Builder: builder, Again: again})
}

func (b *bench) run(j *worker.Job) (*build.Manifest, string) {
	b.t.Helper()
	j.Action, j.Platform, j.Dir, j.Log = b.action, "host", b.t.TempDir(), io.Discard
	j.Begin = func(context.Context) func() error { b.begun++; return func() error { return nil } }
	p, err := b.parts.Executor.Execute(b.t.Context(), j)
	if err != nil {
		b.t.Fatal(err)
	}
	if err := p.Manifest.Validate(); err != nil {
		b.t.Fatal(err)
	}
	return p.Manifest, j.Outputs()
}

// As a builder, a forger makes another result than an honest worker, and makes the same one
// when all build again. As a validator it is honest. The manifest matches the forged files,
// so only a rebuild can detect the forgery.
func TestForgerForgesWhatItBuilds(t *testing.T) {
	m, _ := newBench(t, "").execute(true, false)
	honest := m.Summarise()
	b := newBench(t, Forge)
	if validating, _ := b.execute(false, false); validating.Summarise() != honest {
		t.Error("as a validator the forger is honest")
	}
	m, dir := b.execute(true, false)
	first := m.Summarise()
	for _, again := range []bool{false, true} {
		if m, _ := b.execute(!again, again); m.Summarise() != first {
			t.Errorf("another forgery of the same build, when all build again: %v", again)
		}
	}
	if first.Content == honest.Content || first.Shape != honest.Shape {
		t.Error("a forgery must differ from the honest result and look like it")
	}
	text, err := os.ReadFile(filepath.Join(dir, "app"))
	if err != nil || sha256.Sum256(text) != m.Outputs[0].Digest || uint64(len(text)) != m.Outputs[0].Size {
		t.Errorf("the forged bytes are not those of the manifest, and cannot be uploaded as evidence: %v", err)
	}
}

// A forger stands by its direct answer, as the builder and when all build again. A misleader does not.
func TestWhoStandsByAForgedAnswer(t *testing.T) {
	honest, _ := newBench(t, "").execute(true, false)
	for kind, stands := range map[string]bool{Forge: true, Mislead: false} {
		b := newBench(t, kind)
		told, _ := b.run(&worker.Job{Build: build.ID{9}, Builder: true, Direct: true})
		want := map[bool]*build.Manifest{true: told, false: honest}[stands]
		for _, again := range []bool{false, true} {
			if m, _ := b.execute(!again, again); told.Summarise() == honest.Summarise() || m.Summarise() != want.Summarise() {
				t.Errorf("%s told %v and has %v", kind, told, m)
			}
		}
		b.asked = []*gavelv1.Assignments{{Leases: []*gavelv1.Lease{{Answered: true}}}}
		for range b.parts.Farm.Work(t.Context()) {
		}
		if got := b.asked[0].Leases[0].Answered; got != stands {
			t.Errorf("%s takes the results of its answers: %v", kind, got)
		}
	}
}

func TestForgerBidsLow(t *testing.T) {
	price, rate := worker.Amount(2_000_000), worker.Amount(50)
	flat, metered, none := worker.Config{Price: &price}, worker.Config{PricePerSecond: &rate, Rate: &rate}, worker.Config{}
	for _, c := range []*worker.Config{&flat, &metered, &none} {
		lowball(c)
	}
	if *flat.Price != 200_000 || *metered.PricePerSecond != 5 || *metered.Rate != 5 || none.Price != nil || price != 2_000_000 {
		t.Errorf("bids %v, %v and %v", *flat.Price, *metered.PricePerSecond, none.Price)
	}
}

func TestIdlerAndCopierDoNotBuildAsValidators(t *testing.T) {
	m, _ := newBench(t, "").execute(false, false)
	honest := m.Summarise()
	for _, kind := range []string{Lazy, Copy} {
		b := newBench(t, kind)
		if m, _ := b.execute(false, false); b.runs != 0 || m.Summarise() == honest {
			t.Errorf("%s: built %d times", kind, b.runs)
		}
		if b.begun != 1 {
			t.Errorf("%s: must look as if it built", kind)
		}
		if m, _ := b.execute(true, false); b.runs != 1 || m.Summarise() != honest {
			t.Errorf("%s: as a builder it is honest", kind)
		}
		m, _ := b.execute(false, false)
		if copied := m.Summarise() == honest; copied != (kind == Copy) {
			t.Errorf("%s: after building the same action: copied %v", kind, copied)
		}
	}
}

func TestWithholderIsNotAskedToUpload(t *testing.T) {
	b := newBench(t, Withhold)
	b.asked = []*gavelv1.Assignments{
		{FarmMillis: 1, Uploads: []*gavelv1.Upload{{Lease: []byte("l")}, {Lease: []byte("m"), Evidence: true}}},
		{FarmMillis: 2, Leases: []*gavelv1.Lease{{}}},
	}
	heard := 0
	for a, err := range b.parts.Farm.Work(t.Context()) {
		if err != nil {
			break
		}
		if heard++; a.FarmMillis != int64(heard) || len(a.Uploads) != 0 || len(a.Leases) != heard-1 {
			t.Errorf("heard %v", a)
		}
	}
	if heard != 2 {
		t.Errorf("heard %d of 2 assignments", heard)
	}
}

func TestGarblerLodgesWhatNobodyOpens(t *testing.T) {
	var keys []*seal.PrivateKey
	var members []build.Coordinator
	for i := range 3 {
		k, err := seal.GenerateKey()
		if err != nil {
			t.Fatal(err)
		}
		public := k.Public()
		keys, members = append(keys, k), append(members, build.Coordinator{ID: build.ID{byte(i + 1)}, SealKey: public[:]})
	}
	farm, assignment, by := build.ID{1}, build.ID{2}, build.ID{3}
	o := &build.Opening{Summary: (&build.Manifest{Status: build.StatusExited}).Summarise(), Nonce: build.ID{4}, Signature: make([]byte, 64)}
	commitment := o.Commitment(farm, by, build.ID{5})
	lodged, err := seal.Lodgement(members, farm, build.ID{5}, assignment, commitment, o)
	if err != nil {
		t.Fatal(err)
	}
	b := newBench(t, Garble)
	honest := &build.Commit{Build: build.ID{5}, Lease: assignment, Commitment: commitment, Lodged: lodged}
	for range 2 {
		if _, err := b.parts.Farm.Do(t.Context(), build.TypeCommit, honest); err != nil {
			t.Fatal(err)
		}
	}
	first, second := b.sent[0].(*build.Commit), b.sent[1].(*build.Commit)
	if string(first.Lodged) != string(second.Lodged) || first.Commitment != commitment {
		t.Error("a commitment that is sent again contradicts the first")
	}
	for i, k := range keys {
		if _, err := seal.OpenLodgement(k, i, len(keys), farm, build.ID{5}, assignment, commitment, lodged); err != nil {
			t.Fatalf("coordinator %d cannot open the honest one: %v", i, err)
		}
		if _, err := seal.OpenLodgement(k, i, len(keys), farm, build.ID{5}, assignment, commitment, first.Lodged); err == nil {
			t.Errorf("coordinator %d opens it", i)
		}
	}
}

func TestCrasherDiesOnceItsCommandBegan(t *testing.T) {
	b := newBench(t, Crash)
	c := b.parts.Farm.(*crasher)
	died := 0
	c.die = func() { died++ }
	ref := &build.LeaseRef{}
	for _, kind := range []build.Type{build.TypeBid, build.TypeHeartbeat} {
		if _, err := c.Do(t.Context(), kind, ref); err != nil || died != 0 {
			t.Fatalf("died at %v (%v)", kind, err)
		}
	}
	if _, err := c.Do(t.Context(), build.TypeStart, ref); err != nil || died != 1 {
		t.Fatalf("died %d times (%v)", died, err)
	}
}

func TestUnknownKindIsRefused(t *testing.T) {
	c := worker.Config{}
	c.Misbehave = "rob"
	if err := Run(t.Context(), c); !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), `"rob", want one of forge, `) {
		t.Errorf("got %v", err)
	}
}
