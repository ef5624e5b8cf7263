package lineage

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
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

func digest(d cas.Digest) Digest { return Digest{SHA256: d.Sum(), SizeBytes: d.Size} }

func (b Blobs) put(d *repb.Directory) cas.Digest {
	raw, _ := proto.Marshal(d)
	b.Add(raw)
	return cas.Of(raw)
}

// sampleStep writes an action with the farm's own code.
func sampleStep(t testing.TB, b Blobs, name string) *action.Action {
	file := cas.Of([]byte(name))
	below := b.put(&repb.Directory{
		Files:       []*repb.FileNode{{Name: name, Digest: file.Proto(), IsExecutable: true}},
		Directories: []*repb.DirectoryNode{{Name: "empty", Digest: cas.Of(nil).Proto()}},
		Symlinks:    []*repb.SymlinkNode{{Name: "link", Target: name}},
	})
	a := &action.Action{
		Argv: []string{"cc", "", name}, Env: []attest.EnvVar{{Name: "A"}, {Name: "B", Value: "b"}}, Outputs: []string{"o", "p"}, WorkDir: "src",
		Root: "host", TimeoutMillis: 1000, Source: "git+https://example.org/a@" + strings.Repeat("a", 40), Annexed: true, OutputsAtRoot: true,
		InputRoot:    b.put(&repb.Directory{Directories: []*repb.DirectoryNode{{Name: "src", Digest: below.Proto()}}}),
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
	b := Blobs{}
	a := sampleStep(t, b, "a.c")
	got, err := b.Recipe(a.Digest.Sum())
	want := &Recipe{
		Command: digest(a.Command), InputRoot: digest(a.InputRoot), Root: a.Root, Source: a.Source, Packages: a.Dependencies, Beside: true, OutputsAtRoot: true,
		Argv: a.Argv, Env: a.Env, WorkDir: a.WorkDir, Outputs: a.Outputs,
	}
	if err != nil || !reflect.DeepEqual(got, want) {
		t.Fatalf("got %+v, %v, want %+v", got, err, want)
	}
	files, err := b.Inputs(got.InputRoot)
	if err != nil || !slices.Equal(files, []File{{Path: "src/a.c", Digest: a.Dependencies[0].Digest, Executable: true}, {Path: "src/link", Target: "a.c"}}) {
		t.Errorf("inputs %+v, %v", files, err)
	}
	delete(b, a.DependencyRoot.Sum())
	var missing *MissingError
	if _, err := b.Inputs(got.InputRoot); !errors.As(err, &missing) || missing.Digest != digest(a.DependencyRoot) {
		t.Errorf("without a directory: %v", err)
	}
}

func TestATreeThatDoublesAtEachLevelIsRefused(t *testing.T) {
	b, d := Blobs{}, cas.Of(nil)
	for range 40 {
		d = b.put(&repb.Directory{Directories: []*repb.DirectoryNode{{Name: "a", Digest: d.Proto()}, {Name: "b", Digest: d.Proto()}}})
	}
	if _, err := b.Inputs(digest(d)); err == nil {
		t.Error("listed 2^40 directories")
	}
}

func TestTrimKeepsTheBlobsOfSteps(t *testing.T) {
	b := Blobs{}
	kept := sampleStep(t, b, "kept")
	want := maps.Clone(b)
	refuted := sampleStep(t, b, "refuted")
	p := &Proof{Blobs: slices.Collect(maps.Values(b)), Builds: []Build{{Actions: []Action{{Digest: kept.Digest.Sum()}, {Digest: refuted.Digest.Sum(), Refuted: []byte{1}}}}}}
	p.Trim()
	if !reflect.DeepEqual(NewBlobs(p.Blobs), want) {
		t.Errorf("kept %d blobs, want %d", len(p.Blobs), len(want))
	}
}

func TestAShiftIsReadAsTheFarmWroteIt(t *testing.T) {
	b := Blobs{}
	rows := []*action.Action{sampleStep(t, b, "a"), sampleStep(t, b, "b")}
	shift, blobs, err := action.NewShift(rows)
	if err != nil {
		t.Fatal(err)
	}
	b.Add(slices.Collect(maps.Values(blobs))...)
	if s, err := b.WholeShift(shift.Digest.Sum()); err != nil || !slices.Equal(s.Actions, []Sum{rows[0].Digest.Sum(), rows[1].Digest.Sum()}) {
		t.Errorf("rows %v, %v", s, err)
	}
	out := []build.Output{{Path: "d", Type: build.OutputDir}, {Path: "d/f", Type: build.OutputFile, Digest: Sum{1}, Size: 1}}
	want := []*build.Manifest{
		{Status: build.StatusExited, Outputs: out}, {Status: build.StatusExited, ExitCode: 3, Outputs: out}, {Status: build.StatusSignaled, Signal: 9},
		{Status: build.StatusTimeout}, {Status: build.StatusOOM}, {Status: build.StatusMissingOutput},
	}
	m, ends, err := action.Joined(want)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := Results(m, ends); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("results %v, %v", got, err)
	}
	if _, err := Results(m, nil); err == nil {
		t.Error("failed rows were read without their ends")
	}
}

// FuzzBlobs compares the small reader with REAPI's generated code.
func FuzzBlobs(f *testing.F) {
	b := Blobs{}
	sampleStep(f, b, "a.c")
	for _, raw := range b {
		f.Add(raw)
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		_ = new(Recipe).readCommand(raw)
		var a repb.Action
		if r, err := ParseAction(raw); err == nil && proto.Unmarshal(raw, &a) == nil {
			if d, err := cas.FromProto(a.InputRootDigest); err == nil && digest(d) != r.InputRoot {
				t.Errorf("the input root is %v, read %v", d, r.InputRoot)
			}
		}
		var want repb.Directory
		if d, err := ParseDirectory(raw); err == nil && proto.Unmarshal(raw, &want) == nil {
			if len(d.Files) != len(want.Files)+len(want.Symlinks) || len(d.Directories) != len(want.Directories) {
				t.Errorf("the directory is %v, read %v", &want, d)
			}
		}
	})
}
