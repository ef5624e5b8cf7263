package check

import (
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/lineage"
	"gavel/internal/testkit/audittest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/evidence"
	"gavel/verify/keys"
	"gavel/verify/tlog"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

func sum(content string) lineage.Sum { return sha256.Sum256([]byte(content)) }

// files maps paths to contents. A content "-> x" is a symbolic link.
type files map[string]string

// task is an action and what it gives.
type task struct {
	in, out files
	forged  files // what the builder's first run gives instead
	flaky   bool  // every run has another output beside out
	exit    uint32
	change  func(*action.Action)
}

// farm is the real state machine with real keys, whose workers give the results that a test dictates.
type farm struct {
	testing.TB
	world  *audittest.World
	blobs  lineage.Blobs
	builds []lineage.Build // without their evidence
	runs   int
}

func newFarm(t testing.TB) *farm {
	return &farm{TB: t, world: must(audittest.NewScripted()), blobs: lineage.Blobs{}}
}

func putTree(blobs lineage.Blobs, in files) cas.Digest {
	d, below := new(repb.Directory), map[string]files{}
	for _, path := range slices.Sorted(maps.Keys(in)) {
		name, rest, deeper := strings.Cut(path, "/")
		if target, link := strings.CutPrefix(in[path], "-> "); deeper {
			if below[name] == nil {
				below[name] = files{}
			}
			below[name][rest] = in[path]
		} else if link {
			d.Symlinks = append(d.Symlinks, &repb.SymlinkNode{Name: name, Target: target})
		} else {
			d.Files = append(d.Files, &repb.FileNode{Name: name, Digest: cas.Of([]byte(in[path])).Proto()})
		}
	}
	for _, name := range slices.Sorted(maps.Keys(below)) {
		d.Directories = append(d.Directories, &repb.DirectoryNode{Name: name, Digest: putTree(blobs, below[name]).Proto()})
	}
	raw := must(proto.Marshal(d))
	blobs.Add(raw)
	return cas.Of(raw)
}

func (k *task) action(blobs lineage.Blobs) *action.Action {
	outputs := slices.Sorted(maps.Keys(k.out))
	a := &action.Action{Argv: append([]string{"make"}, outputs...), Outputs: outputs, Root: "host", TimeoutMillis: 1000, InputRoot: putTree(blobs, k.in)}
	if k.change != nil {
		k.change(a)
	}
	encoded, command, err := a.Encode()
	blobs.Add(must(encoded, err), command)
	return a
}

func manifest(out files, exit uint32) *build.Manifest {
	m := &build.Manifest{Status: build.StatusExited, ExitCode: exit}
	for path, content := range out {
		o := build.Output{Path: path, Type: build.OutputFile, Digest: sum(content), Size: uint64(len(content))}
		if target, link := strings.CutPrefix(content, "-> "); link {
			o = build.Output{Path: path, Type: build.OutputSymlink, Target: target}
		}
		m.Outputs = append(m.Outputs, o)
	}
	m.Sort()
	return m
}

func (f *farm) result(k task, builder bool) *build.Manifest {
	out := maps.Clone(k.out)
	if builder && k.forged != nil {
		out = k.forged
	}
	if f.runs++; k.flaky {
		out["stamp"] = strings.Repeat("x", f.runs)
	}
	return manifest(out, k.exit)
}

// alone builds one action. A forged result is in the proof as a refuted step.
func (f *farm) alone(s audittest.Script, k task) build.ID {
	s.Action = k.action(f.blobs).Digest.Sum()
	s.Result = func(builder bool) audittest.Result { return audittest.Result{Manifest: f.result(k, builder)} }
	b := lineage.Build{ID: must(f.world.Build(s))}
	b.Actions = k.steps(lineage.Alone, s.Action)
	f.builds = append(f.builds, b)
	return b.ID
}

func (k *task) steps(row int, digest lineage.Sum) []lineage.Action {
	steps := []lineage.Action{{Row: row, Digest: digest}}
	if k.forged != nil {
		steps = append(steps, lineage.Action{Row: row, Digest: digest, Refuted: manifest(k.forged, 0).Bytes()})
	}
	return steps
}

// shift builds actions as one shift. An old one has no row digests.
func (f *farm) shift(s audittest.Script, old bool, tasks ...task) build.ID {
	var b lineage.Build
	var rows []*action.Action
	for i, k := range tasks {
		rows = append(rows, k.action(f.blobs))
		b.Actions = append(b.Actions, k.steps(i, rows[i].Digest.Sum())...)
	}
	shift, blobs, err := action.NewShift(rows)
	f.blobs.Add(slices.Collect(maps.Values(must(blobs, err)))...)
	s.Action = shift.Digest.Sum()
	s.Result = func(builder bool) audittest.Result {
		var results []*build.Manifest
		for _, k := range tasks {
			results = append(results, f.result(k, builder))
		}
		m, ends, err := action.Joined(results)
		r := audittest.Result{Manifest: must(m, err), Ends: ends}
		if !old {
			r.Rows = action.RowDigests(rows, results)
		}
		if attest.FindEnds(sha256.Sum256(ends)) == "" {
			b.Ends = ends
		}
		return r
	}
	b.ID = must(f.world.Build(s))
	f.builds = append(f.builds, b)
	return b.ID
}

// all returns a proof with every step so far.
func (f *farm) all() *lineage.Proof {
	served, w := must(f.world.Serve()), f.world
	log := must(tlog.OpenLog(f.TempDir()))
	for leaves := range slices.Chunk(served.Leaves, tlog.MaxBatchEntries) {
		must(log.Append(leaves))
	}
	note, logID := must(served.Checkpoint(log.Size(), log.Root())), must(tlog.LogID(tlog.Origin(w.Cluster), w.ClusterKey.PKIX))
	p := &lineage.Proof{Genesis: wire.Encode(w.Genesis), Status: must(served.Status(log.Size(), log.Root())), Blobs: slices.Collect(maps.Values(f.blobs))}
	for _, b := range f.builds {
		var leaf uint64 // a build's last one is its summary
		for i, of := range served.Of {
			if c := served.Items[of].Certified; c != nil && c.Build == b.ID {
				leaf, b.Transcript = uint64(i), served.Transcripts[c.Transcript]
			}
		}
		content, _, _ := evidence.DeliveredManifest(&transcriptOf(&b).Build)
		statement, signature, err := attest.ReadEnvelope(served.Files[evidence.SummaryPath(b.ID)])
		entry := &attest.LogEntry{LogID: logID, Index: leaf, Body: served.Leaves[leaf], Size: log.Size(), Root: log.Root(), Proof: must(log.Inclusion(leaf, log.Size())), Checkpoint: note}
		b.Summary = must(attest.AssembleLogged(must(statement, err), signature, must(keys.ParsePKIX(w.ClusterKey.PKIX)), entry))
		b.Manifest, b.Actions = w.Manifests[content].Bytes(), slices.Clone(b.Actions)
		p.Builds = append(p.Builds, b)
	}
	return p
}

func transcriptOf(b *lineage.Build) *build.Transcript {
	t := new(build.Transcript)
	return must(t, wire.Decode(b.Transcript, t))
}

// prove returns the proof of the file with this content, as it is read from its file.
func (f *farm) prove(content string) *lineage.Proof {
	return must(lineage.Decode(must(lineage.Encode(Narrow(f.all(), sum(content))))))
}

func buildOf(p *lineage.Proof, id build.ID) *lineage.Build {
	return &p.Builds[slices.IndexFunc(p.Builds, func(b lineage.Build) bool { return b.ID == id })]
}

const commit = "1111111111111111111111111111111111111111"

func checkoutOf(in files) *Checkout {
	all := map[string]committed{}
	for path, content := range in {
		target, link := strings.CutPrefix(content, "-> ")
		if all[path] = (committed{sum: sum(content)}); link {
			all[path] = committed{sum: sum(target), target: target}
		}
	}
	return newCheckout(commit, "", all)
}

// passes checks a proof, and wants no failure.
func passes(t testing.TB, p *lineage.Proof, o Options) *Report {
	t.Helper()
	r := Proof(p, p.File, o)
	if !r.Verified() {
		t.Fatal(r.Brief("file"))
	}
	return r
}

// fails wants exactly one failure, which has all the words.
func fails(t testing.TB, p *lineage.Proof, o Options, words ...string) *Report {
	t.Helper()
	r := Proof(p, p.File, o)
	text := r.Brief("file")
	if len(r.Failures) != 1 || !strings.HasPrefix(text, "NOT verified: file") {
		t.Fatalf("want one failure with %q, got\n%s", words, text)
	}
	says(t, r.Failures[0], words...)
	return r
}

func says(t testing.TB, text string, words ...string) {
	t.Helper()
	for _, word := range words {
		if !strings.Contains(text, word) {
			t.Errorf("%q is not in\n%s", word, text)
		}
	}
}
