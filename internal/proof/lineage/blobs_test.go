package lineage_test

import (
	"errors"
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

func digest(d cas.Digest) lineage.Digest { return lineage.Digest{SHA256: d.Sum(), SizeBytes: d.Size} }

func put(b lineage.Blobs, d *repb.Directory) cas.Digest {
	raw, _ := proto.Marshal(d)
	b.Add(raw)
	return cas.Of(raw)
}

// sampleStep writes an action with the farm's own code.
func sampleStep(t testing.TB, b lineage.Blobs, name string) *action.Action {
	file := cas.Of([]byte(name))
	below := put(b, &repb.Directory{
		Files:       []*repb.FileNode{{Name: name, Digest: file.Proto(), IsExecutable: true}},
		Directories: []*repb.DirectoryNode{{Name: "empty", Digest: cas.Of(nil).Proto()}},
		Symlinks:    []*repb.SymlinkNode{{Name: "link", Target: name}},
	})
	a := &action.Action{
		Argv: []string{"cc", "", name}, Env: []attest.EnvVar{{Name: "A"}, {Name: "B", Value: "b"}}, Outputs: []string{"o", "p"}, WorkDir: "src",
		Root: "host", TimeoutMillis: 1000, Source: "git+https://example.org/a@" + strings.Repeat("a", 40), Annexed: true, OutputsAtRoot: true,
		InputRoot:    put(b, &repb.Directory{Directories: []*repb.DirectoryNode{{Name: "src", Digest: below.Proto()}}}),
		Dependencies: []attest.Dependency{{URL: "pkg:npm/a@1", Digest: digest(file)}}, DependencyRoot: below,
	}
	encoded, command, err := a.Encode()
	if err != nil {
		t.Fatal(err)
	}
	b.Add(encoded, command)
	return a
}

func TestAStepIsReadAsTheFarmWroteIt(t *testing.T) {
	b := lineage.Blobs{}
	a := sampleStep(t, b, "a.c")
	got, err := b.Recipe(a.Digest.Sum())
	want := &lineage.Recipe{
		Command: digest(a.Command), InputRoot: digest(a.InputRoot), Root: a.Root, Source: a.Source, Packages: a.Dependencies, Beside: true, OutputsAtRoot: true,
		PackageRoot: digest(a.DependencyRoot), Annexed: true, Resources: lineage.Resources{TimeoutMillis: 1000},
		Argv: a.Argv, Env: a.Env, WorkDir: a.WorkDir, Outputs: a.Outputs,
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, %v, want %+v", got, err, want)
	}
	files, err := b.Inputs(got.InputRoot)
	if err != nil || !slices.Equal(files, []lineage.File{{Path: "src/a.c", Digest: a.Dependencies[0].Digest, Executable: true}, {Path: "src/link", Target: "a.c"}}) {
		t.Errorf("inputs %+v, %v", files, err)
	}
	delete(b, a.DependencyRoot.Sum())
	var missing *lineage.MissingError
	if _, err := b.Inputs(got.InputRoot); !errors.As(err, &missing) || missing.Digest != digest(a.DependencyRoot) {
		t.Errorf("without a directory: %v", err)
	}
}

// The protobuf library is the oracle for the canonical form, and a parsed action must give its bytes again.
func TestAnActionIsWrittenAsProtobufWritesIt(t *testing.T) {
	b := lineage.Blobs{}
	a := sampleStep(t, b, "a.c")
	a.TimeoutMillis, a.Limits = 1500, attest.Limits{MemoryBytes: 1 << 30, CPUMillis: 2500, Pids: 64, DiskBytes: 1 << 31}
	a.Annexed, a.OnDisk, a.Anew, a.LaterInputs, a.Silo, a.Reports = true, true, true, true, "silo", []string{"r"}
	a.OutputsAtRoot = false // an action with reports must not have that
	encoded, command, err := a.Encode()
	if err != nil {
		t.Fatal(err)
	}
	for raw, m := range map[string]proto.Message{string(encoded): new(repb.Action), string(command): new(repb.Command)} {
		err := proto.Unmarshal([]byte(raw), m)
		if again, _ := (proto.MarshalOptions{Deterministic: true}).Marshal(m); err != nil || string(again) != raw {
			t.Errorf("protobuf reads %v (%v), and writes other bytes", m, err)
		}
	}
	b.Add(encoded, command)
	r, err := b.Recipe(a.Digest.Sum())
	if err != nil {
		t.Fatal(err)
	}
	if again, _ := r.Encode(); string(again) != string(encoded) {
		t.Errorf("%+v gives another action", r)
	}
	a.Argv = []string{"\xff"}
	if _, _, err := a.Encode(); err == nil {
		t.Error("an argument that is not UTF-8 is written")
	}
}

func TestATreeThatDoublesAtEachLevelIsRefused(t *testing.T) {
	b, d := lineage.Blobs{}, cas.Of(nil)
	for range 40 {
		d = put(b, &repb.Directory{Directories: []*repb.DirectoryNode{{Name: "a", Digest: d.Proto()}, {Name: "b", Digest: d.Proto()}}})
	}
	if _, err := b.Inputs(digest(d)); err == nil {
		t.Error("listed 2^40 directories")
	}
}

func TestTrimKeepsTheBlobsOfSteps(t *testing.T) {
	b := lineage.Blobs{}
	kept := sampleStep(t, b, "kept")
	want := maps.Clone(b)
	refuted := sampleStep(t, b, "refuted")
	p := &lineage.Proof{Blobs: slices.Collect(maps.Values(b)), Builds: []lineage.Build{{Actions: []lineage.Action{{Digest: kept.Digest.Sum()}, {Digest: refuted.Digest.Sum(), Refuted: []byte{1}}}}}}
	p.Trim()
	if !reflect.DeepEqual(lineage.NewBlobs(p.Blobs), want) {
		t.Errorf("kept %d blobs, want %d", len(p.Blobs), len(want))
	}
}

func TestAShiftIsReadAsTheFarmWroteIt(t *testing.T) {
	b := lineage.Blobs{}
	rows := []*action.Action{sampleStep(t, b, "a"), sampleStep(t, b, "b")}
	shift, blobs, err := action.NewShift(rows, int64(len(rows))*action.RowMillis)
	if err != nil {
		t.Fatal(err)
	}
	b.Add(slices.Collect(maps.Values(blobs))...)
	if s, err := b.WholeShift(shift.Digest.Sum()); err != nil || !slices.Equal(s.Actions, []lineage.Sum{rows[0].Digest.Sum(), rows[1].Digest.Sum()}) {
		t.Errorf("rows %v, %v", s, err)
	}
	out := []build.Output{{Path: "d", Type: build.OutputDir}, {Path: "d/f", Type: build.OutputFile, Digest: lineage.Sum{1}, Size: 1}}
	want := []*build.Manifest{
		{Status: build.StatusExited, Outputs: out}, {Status: build.StatusExited, ExitCode: 3, Outputs: out}, {Status: build.StatusSignaled, Signal: 9},
		{Status: build.StatusTimeout}, {Status: build.StatusOOM}, {Status: build.StatusMissingOutput},
	}
	m, ends, err := action.Joined(want)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := lineage.Results(m, ends); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("results %v, %v", got, err)
	}
	if _, err := lineage.Results(m, nil); err == nil {
		t.Error("failed rows were read without their ends")
	}
}

// FuzzBlobs compares the small reader with REAPI's generated code.
func FuzzBlobs(f *testing.F) {
	b := lineage.Blobs{}
	sampleStep(f, b, "a.c")
	for _, raw := range b {
		f.Add(raw)
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		_ = lineage.ReadCommand(raw)
		var a repb.Action
		if r, err := lineage.ParseAction(raw); err == nil && proto.Unmarshal(raw, &a) == nil {
			if d, err := cas.FromProto(a.InputRootDigest); err == nil && digest(d) != r.InputRoot {
				t.Errorf("the input root is %v, read %v", d, r.InputRoot)
			}
		}
		var want repb.Directory
		if d, err := lineage.ParseDirectory(raw); err == nil && proto.Unmarshal(raw, &want) == nil {
			if len(d.Files) != len(want.Files)+len(want.Symlinks) || len(d.Directories) != len(want.Directories) {
				t.Errorf("the directory is %v, read %v", &want, d)
			}
		}
	})
}
