// Package prooftest makes proofs with real evidence: a farm of audittest builds the actions that a test describes.
// Only tests import it. It panics if the farm does not do as it is told.
package prooftest

import (
	"crypto/sha256"
	"maps"
	"slices"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/proof/lineage"
	"gavel/internal/testkit/audittest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/keys"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// Files maps paths to contents. A content "-> x" is a symbolic link. A file whose path ends in * is executable, and a path that ends in / is a directory.
type Files map[string]string

// Task is an action and what it gives.
type Task struct {
	In, Out Files
	Forged  Files // what the builder's first run gives instead
	Flaky   bool  // every run has another output beside Out
	Remakes bool  // an output is also an input, and the action demands it anew, as gavel run does
	Exit    uint32
	Change  func(*action.Action)
}

// Farm is the real state machine with real keys, whose workers give the results that a test dictates.
type Farm struct {
	t      testing.TB
	World  *audittest.World
	Blobs  lineage.Blobs
	builds []lineage.Build // without their evidence
	runs   int
}

// New returns a farm without builds.
func New(t testing.TB) *Farm {
	return &Farm{t: t, World: must(audittest.NewScripted()), Blobs: lineage.Blobs{}}
}

// NewTrial returns a trial farm without builds.
func NewTrial(t testing.TB) *Farm {
	return &Farm{t: t, World: must(audittest.NewTrial()), Blobs: lineage.Blobs{}}
}

// putTree stores a directory. The files at or below the paths in `stale` are one second older than the others.
func putTree(blobs lineage.Blobs, dir string, in Files, stale []string) cas.Digest {
	d, below := new(repb.Directory), map[string]Files{}
	for _, path := range slices.Sorted(maps.Keys(in)) {
		name, rest, deeper := strings.Cut(path, "/")
		target, link := strings.CutPrefix(in[path], "-> ")
		if deeper {
			if below[name] == nil {
				below[name] = Files{}
			}
			if rest != "" {
				below[name][rest] = in[path]
			}
		} else if link {
			d.Symlinks = append(d.Symlinks, &repb.SymlinkNode{Name: name, Target: target})
		} else {
			name, executable := strings.CutSuffix(name, "*")
			file := &repb.FileNode{Name: name, Digest: cas.Of([]byte(in[path])).Proto(), IsExecutable: executable}
			if slices.ContainsFunc(stale, func(p string) bool { return strings.HasPrefix(dir+name+"/", p+"/") }) {
				file.NodeProperties = &repb.NodeProperties{Mtime: &timestamppb.Timestamp{Seconds: tree.EpochSeconds - 1}}
			}
			d.Files = append(d.Files, file)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(below)) {
		d.Directories = append(d.Directories, &repb.DirectoryNode{Name: name, Digest: putTree(blobs, dir+name+"/", below[name], stale).Proto()})
	}
	raw := must(proto.Marshal(d))
	blobs.Add(raw)
	return cas.Of(raw)
}

// Action returns the action of a task, and adds all that describes it to blobs.
func (k *Task) Action(blobs lineage.Blobs) *action.Action {
	var outputs []string
	for _, path := range slices.Sorted(maps.Keys(k.Out)) {
		if !slices.ContainsFunc(outputs, func(dir string) bool { return strings.HasPrefix(path, dir+"/") }) {
			outputs = append(outputs, strings.TrimRight(path, "*/"))
		}
	}
	var stale []string
	if k.Remakes {
		stale = outputs
	}
	a := &action.Action{Argv: append([]string{"make"}, outputs...), Outputs: outputs, Root: "host", TimeoutMillis: 1000, InputRoot: putTree(blobs, "", k.In, stale), Anew: k.Remakes}
	if k.Change != nil {
		k.Change(a)
	}
	encoded, command, err := a.Encode()
	blobs.Add(must(encoded, err), command)
	return a
}

// Manifest returns the result with these outputs.
func Manifest(out Files, exit uint32) *build.Manifest {
	m := &build.Manifest{Status: build.StatusExited, ExitCode: exit}
	for path, content := range out {
		o := build.Output{Path: path, Type: build.OutputFile, Digest: sha256.Sum256([]byte(content)), Size: uint64(len(content))}
		if target, link := strings.CutPrefix(content, "-> "); link {
			o = build.Output{Path: path, Type: build.OutputSymlink, Target: target}
		}
		if dir, isDir := strings.CutSuffix(path, "/"); isDir {
			o = build.Output{Path: dir, Type: build.OutputDir}
		}
		o.Path, o.Executable = strings.CutSuffix(o.Path, "*")
		m.Outputs = append(m.Outputs, o)
	}
	m.Sort()
	return m
}

func (f *Farm) result(k Task, builder bool) *build.Manifest {
	out := maps.Clone(k.Out)
	if builder && k.Forged != nil {
		out = k.Forged
	}
	f.runs++
	if k.Flaky {
		out["stamp"] = strings.Repeat("x", f.runs)
	}
	return Manifest(out, k.Exit)
}

// Alone builds one action. A forged result is in the proof as a refuted step.
func (f *Farm) Alone(s audittest.Script, k Task) build.ID {
	s.Action = k.Action(f.Blobs).Digest.Sum()
	s.Result = func(builder bool) audittest.Result { return audittest.Result{Manifest: f.result(k, builder)} }
	b := lineage.Build{ID: must(f.World.Build(s))}
	b.Actions = k.steps(lineage.Alone, s.Action)
	f.builds = append(f.builds, b)
	return b.ID
}

func (k *Task) steps(row int, digest lineage.Sum) []lineage.Action {
	steps := []lineage.Action{{Row: row, Digest: digest}}
	if k.Forged != nil {
		steps = append(steps, lineage.Action{Row: row, Digest: digest, Refuted: Manifest(k.Forged, 0).Bytes()})
	}
	return steps
}

// Shift builds actions as one shift. An old one has no row digests.
func (f *Farm) Shift(s audittest.Script, old bool, tasks ...Task) build.ID {
	var b lineage.Build
	var rows []*action.Action
	for i, k := range tasks {
		rows = append(rows, k.Action(f.Blobs))
		b.Actions = append(b.Actions, k.steps(i, rows[i].Digest.Sum())...)
	}
	shift, blobs, err := action.NewShift(rows, int64(len(rows))*action.RowMillis)
	f.Blobs.Add(slices.Collect(maps.Values(must(blobs, err)))...)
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
	b.ID = must(f.World.Build(s))
	f.builds = append(f.builds, b)
	return b.ID
}

// All returns a proof with every step so far.
func (f *Farm) All() *lineage.Proof {
	served, w := must(f.World.Serve()), f.World
	log := must(tlog.OpenLog(f.t.TempDir()))
	for leaves := range slices.Chunk(served.Leaves, tlog.MaxBatchEntries) {
		must(log.Append(leaves))
	}
	note, logID := must(served.Checkpoint(log.Size(), log.Root())), must(tlog.LogID(tlog.Origin(w.Cluster), w.ClusterKey.PKIX))
	p := &lineage.Proof{Genesis: wire.Encode(w.Genesis), Status: must(served.Status(log.Size(), log.Root())), Blobs: slices.Collect(maps.Values(f.Blobs))}
	for _, b := range f.builds {
		var leaf uint64 // a build's last one is its summary
		for i, of := range served.Of {
			if c := served.Items[of].Certified; c != nil && c.Build == b.ID {
				leaf, b.Transcript = uint64(i), served.Transcripts[c.Transcript]
			}
		}
		content, _, _ := logleaves.DeliveredManifest(&Transcript(&b).Build)
		statement, signature, err := attest.ReadEnvelope(served.Files[logleaves.SummaryPath(b.ID)])
		entry := &attest.LogEntry{LogID: logID, Index: leaf, Body: served.Leaves[leaf], Size: log.Size(), Root: log.Root(), Proof: must(log.Inclusion(leaf, log.Size())), Checkpoint: note}
		b.Summary = must(attest.AssembleLogged(must(statement, err), signature, must(keys.ParsePKIX(w.ClusterKey.PKIX)), entry))
		b.Manifest, b.Actions = w.Manifests[content].Bytes(), slices.Clone(b.Actions)
		p.Builds = append(p.Builds, b)
	}
	return p
}

// Transcript decodes that of a build.
func Transcript(b *lineage.Build) *build.Transcript {
	t := new(build.Transcript)
	return must(t, wire.Decode(b.Transcript, t))
}
