package lineageindex

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/coordinator/logpublisher"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
	"gavel/verify/logleaves"
)

// fakeFarm is a log and a store with made-up builds. Every other item of its log is no build.
type fakeFarm struct {
	t      testing.TB
	blobs  map[cas.Digest][]byte
	files  map[string][]byte
	builds []*build.Transcript
	steps  []*fakeStep
	broken func() error // why the store fails; may be nil
}

// fakeStep is an action. Files are named by their content.
type fakeStep struct {
	inputs  map[string]string // by path
	outputs []string
	forged  []string // what the builder gave early in their place; nil if it was honest
	purl    string
	logs    []string
	dir     string // of the outputs; ends with a slash

	lineage.Step // these are set by settle
	order
}

// order is how a build ran.
type order struct {
	account, worker byte
	image           string
	unsampled, warm bool
	wallMillis      int64
}

func newFakeFarm(t testing.TB) *fakeFarm {
	return &fakeFarm{t: t, blobs: map[cas.Digest][]byte{}, files: map[string][]byte{}}
}

func must[T any](v T, err error) T {
	if err != nil {
		panic(err)
	}
	return v
}

func sumOf(content string) lineage.Sum { return cas.Of([]byte(content)).Sum() }

func (f *fakeFarm) Open(_ context.Context, d cas.Digest) (io.ReadCloser, error) {
	if f.broken != nil {
		if err := f.broken(); err != nil {
			return nil, err
		}
	}
	raw, ok := f.blobs[d]
	if !ok {
		return nil, cas.NotFound(d)
	}
	return io.NopCloser(bytes.NewReader(raw)), nil
}

// Sweep takes every blob for unused.
func (f *fakeFarm) Sweep(_ context.Context, _ time.Time, keep func(hash string) bool) (int, int64, error) {
	maps.DeleteFunc(f.blobs, func(d cas.Digest, _ []byte) bool { return !keep(d.Hash) })
	return 0, 0, nil
}

func (f *fakeFarm) put(raw []byte) { f.blobs[cas.Of(raw)] = raw }

func (f *fakeFarm) Logged() uint64 { return 2 * uint64(len(f.builds)) }

func (f *fakeFarm) LoggedBuilds(from, to uint64) (out []logpublisher.LoggedBuild, _ error) {
	for i := (from + 1) / 2; 2*i < to && len(out) < 7; i++ {
		out = append(out, logpublisher.LoggedBuild{Item: 2 * i, Build: f.builds[i].Build.ID})
	}
	return out, nil
}

func (f *fakeFarm) SettledBuild(id build.ID) (*build.Transcript, error) {
	return f.builds[slices.IndexFunc(f.builds, func(t *build.Transcript) bool { return t.Build.ID == id })], nil
}

func (f *fakeFarm) ReadFile(path string, _ int64) ([]byte, error) {
	if raw, ok := f.files[path]; ok {
		return raw, nil
	}
	return nil, fs.ErrNotExist
}

func (f *fakeFarm) directory(files map[string]string) cas.Digest {
	d, below := &tree.Directory{}, map[string]map[string]string{}
	for path, content := range files {
		if first, rest, deep := strings.Cut(path, "/"); !deep {
			d.Files = append(d.Files, tree.FileNode{Name: must(tree.NewComponent(path)), Digest: cas.Of([]byte(content))})
		} else if below[first] == nil {
			below[first] = map[string]string{rest: content}
		} else {
			below[first][rest] = content
		}
	}
	for name, files := range below {
		d.Directories = append(d.Directories, tree.DirectoryNode{Name: must(tree.NewComponent(name)), Digest: f.directory(files)})
	}
	slices.SortFunc(d.Files, func(a, b tree.FileNode) int { return strings.Compare(a.Name.String(), b.Name.String()) })
	slices.SortFunc(d.Directories, func(a, b tree.DirectoryNode) int { return strings.Compare(a.Name.String(), b.Name.String()) })
	raw := must(d.Encode())
	f.put(raw)
	return cas.Of(raw)
}

func (f *fakeFarm) result(steps []*fakeStep, outputs func(*fakeStep) []string) *build.Manifest {
	var rows []*build.Manifest
	for _, s := range steps {
		m := &build.Manifest{Status: build.StatusExited}
		for i, content := range outputs(s) {
			m.Outputs = append(m.Outputs, build.Output{Path: fmt.Sprint(s.dir, "out", i), Type: build.OutputFile, Digest: sumOf(content), Size: uint64(len(content))})
		}
		rows = append(rows, m)
	}
	if len(rows) == 1 {
		return rows[0]
	}
	m, _, err := action.Joined(rows)
	return must(m, err)
}

// settle logs a build of these steps, a shift if they are several. The worker 0 validates.
func (f *fakeFarm) settle(o order, steps ...*fakeStep) {
	id, root := sumOf(fmt.Sprint("build ", len(f.builds))), build.PlatformHost
	if o.image != "" {
		root = o.image
	}
	var actions []*action.Action
	for i, s := range steps {
		a := &action.Action{Argv: []string{"make", fmt.Sprint(s.inputs)}, Outputs: []string{"out"}, Root: root, InputRoot: f.directory(s.inputs), TimeoutMillis: 1000}
		a.Reports = s.logs
		a.Annexed = s.logs != nil
		if s.purl != "" {
			a.WorkDir, a.DependencyRoot, a.Dependencies = attest.SourceDir, cas.Empty, []attest.Dependency{{URL: s.purl, Digest: attest.Digest{SHA256: sumOf("package"), SizeBytes: 7}}}
		}
		s.Step, s.order, actions = lineage.Step{Build: id, Row: i}, o, append(actions, a)
	}
	a := actions[0]
	if len(steps) == 1 {
		steps[0].Row = lineage.Alone
		raw, command, err := a.Encode()
		f.put(must(raw, err))
		f.put(command)
	} else {
		shift, blobs, err := action.NewShift(actions, int64(len(actions))*action.RowMillis)
		a = must(shift, err)
		for _, raw := range blobs {
			f.put(raw)
		}
	}
	right := f.result(steps, func(s *fakeStep) []string { return s.outputs })
	given := f.result(steps, func(s *fakeStep) []string {
		if s.forged != nil {
			return s.forged
		}
		return s.outputs
	})
	f.put(given.Bytes())
	f.files[logleaves.ManifestPath(right.Summarise().Content)] = right.Bytes()
	attempt := func(seat uint32, worker byte, m *build.Manifest) build.Attempt {
		opening := build.Opening{Summary: m.Summarise(), Warm: o.warm}
		if len(steps) > 1 {
			opening.Rows = action.RowDigests(actions, must(lineage.Results(m, nil)))
		}
		return build.Attempt{Round: build.RoundFirst, Seat: seat, Worker: build.ID{worker}, State: build.AttemptOpened, Opening: opening}
	}
	b := build.Build{
		ID: id, Requester: build.ID{o.account}, State: build.Settled, Verdict: build.Unsampled, Sampling: build.SampledOut, Delivers: true,
		Terms:    build.Terms{ActionDigest: a.Digest.Sum(), ActionBytes: uint64(a.Digest.Size), Platform: root, Validators: 1},
		Attempts: []build.Attempt{attempt(0, o.worker, given)},
	}
	if o.warm {
		b.Terms.Warm = []string{"cache"}
	}
	if forged := !bytes.Equal(given.Bytes(), right.Bytes()); forged {
		b.Verdict, b.Sampling, b.Uploader, b.Attempts = build.Judged, 0, 1, append(b.Attempts, attempt(1, 0, right), attempt(2, 255, right))
	} else if !o.unsampled {
		b.Verdict, b.Sampling, b.Attempts = build.Agreed, 0, append(b.Attempts, attempt(1, 0, right))
	}
	b.Delivered, b.Attempts[b.Uploader].Stored = b.Attempts[b.Uploader].Result(), true
	f.builds = append(f.builds, &build.Transcript{WallMillis: o.wallMillis, Pool: build.Pool{Lane: build.LaneHouse}, Build: b})
	f.steps = append(f.steps, steps...)
}

// index returns a new index of all builds so far.
func (f *fakeFarm) index() *Index {
	x := f.open(filepath.Join(f.t.TempDir(), "index"))
	f.follow(x)
	return x
}

func (f *fakeFarm) open(path string) *Index {
	x := must(Open(path))
	x.db.NoSync = true
	f.t.Cleanup(func() { x.Close() })
	return x
}

func (f *fakeFarm) follow(x *Index) {
	if err := x.follow(context.Background(), f, f); err != nil {
		f.t.Fatal(err)
	}
}

// recallAll recalls a node for a caller who sees the steps that visible accepts.
func recallAll(x *Index, of node, visible func(*run) bool) (out []recalled) {
	err := x.recall(of, nil, func(runs []*run, _ int) ([]*run, error) {
		return slices.DeleteFunc(runs, func(r *run) bool { return !visible(r) }), nil
	}, func(r recalled) error {
		out = append(out, r)
		return nil
	})
	return must(out, err)
}
