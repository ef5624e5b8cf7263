package action

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/raftfsm/build"
)

//lint:file-ignore SA1019 clients of REAPI 2.0 use the old lists

func declaring(c *repb.Command) (*Action, error) {
	a := &Action{Argv: []string{"true"}, Root: build.PlatformHost, InputRoot: cas.Empty, TimeoutMillis: 1, WorkDir: c.WorkingDirectory, Annexed: true}
	if err := a.setOutputs(c); err != nil {
		return nil, err
	}
	raw, command, err := a.Encode()
	if err == nil {
		_, err = Decode(raw, command)
	}
	return a, err
}

// made returns a result with files, directories ("d/") and links ("l>target").
func made(paths ...string) *build.Manifest {
	m := &build.Manifest{Status: build.StatusExited}
	for _, p := range paths {
		o := build.Output{Path: p, Type: build.OutputFile, Digest: cas.Empty.Sum()}
		if dir, ok := strings.CutSuffix(p, "/"); ok {
			o = build.Output{Path: dir, Type: build.OutputDir}
		} else if name, target, ok := strings.Cut(p, ">"); ok {
			o = build.Output{Path: name, Type: build.OutputSymlink, Target: target}
		}
		m.Outputs = append(m.Outputs, o)
	}
	m.Sort()
	return m
}

func resultOf(t *testing.T, c *repb.Command, m *build.Manifest) (*repb.ActionResult, map[cas.Digest][]byte) {
	t.Helper()
	a, err := declaring(c)
	if err != nil {
		t.Fatal(err)
	}
	r, blobs, err := a.Result(m)
	if err != nil {
		t.Fatal(err)
	}
	return r, blobs
}

func treeIn(t *testing.T, blobs map[cas.Digest][]byte, d *repb.OutputDirectory) *repb.Tree {
	t.Helper()
	digest, _ := cas.FromProto(d.TreeDigest)
	var tree repb.Tree
	if err := proto.Unmarshal(blobs[digest], &tree); err != nil || tree.Root == nil {
		t.Fatalf("tree of %q: %v", d.Path, err)
	}
	return &tree
}

func TestResultSpellsOutputsAsTheClientDid(t *testing.T) {
	for _, c := range []struct {
		dir           string
		asked, result []string
		atRoot        bool
		want          string // each directory with the number of its entries
	}{
		{"", []string{"b", "./a", "d/", "gone"}, []string{"a", "b", "d/", "d/x"}, false, `"./a" "b" "d/"=1`},
		{"", []string{""}, []string{"a", "d/"}, true, `""=2`},
		{"", []string{"."}, nil, true, `"."=0`},
		{"", []string{".", "", "d", "d/x"}, []string{"d-x", "d/", "d/x", "d0"}, true, `"d/x" ""=3 "."=3 "d"=1`},
		{"w", []string{""}, []string{"w/", "w/x"}, true, `""=1`},
		{"w/v", []string{"../x", "../v/o", "o", "../.."}, []string{"w/", "w/v/", "w/v/o", "w/x"}, true, `"../v/o" "../x" "o" "../.."=1`},
	} {
		command := &repb.Command{WorkingDirectory: c.dir, OutputPaths: c.asked}
		r, blobs := resultOf(t, command, made(c.result...))
		var got []string
		for _, f := range r.OutputFiles {
			got = append(got, fmt.Sprintf("%q", f.Path))
		}
		for _, d := range r.OutputDirectories {
			root := treeIn(t, blobs, d).Root
			got = append(got, fmt.Sprintf("%q=%d", d.Path, len(root.Files)+len(root.Directories)))
		}
		if a, _ := declaring(command); strings.Join(got, " ") != c.want || a.OutputsAtRoot != c.atRoot {
			t.Errorf("%q in %q: %s, at the root %v; want %s", c.asked, c.dir, got, a.OutputsAtRoot, c.want)
		}
	}
}

func numbered(n int) (paths []string) {
	for i := range n {
		paths = append(paths, fmt.Sprintf("o/%06d", i))
	}
	return paths
}

func TestOutputsThatAreRefused(t *testing.T) {
	for _, c := range []struct {
		outputs []string
		want    string
	}{
		{[]string{"../../x"}, "out of the input root"},
		{[]string{"/x"}, "absolute"},
		{numbered(maxForeignOutputs + 1), "declare their directory"},
	} {
		if _, err := declaring(&repb.Command{WorkingDirectory: "w", OutputPaths: c.outputs}); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%.20q: %v, want %q", c.outputs[0], err, c.want)
		}
	}
}

func TestTheListsOfOldClients(t *testing.T) {
	command := &repb.Command{OutputFiles: []string{"both", "f"}, OutputDirectories: []string{"both", "d"}}
	r, _ := resultOf(t, command, made("both/", "d>x", "f>y"))
	if len(r.OutputDirectories) != 1 || len(r.OutputSymlinks) != 2 || len(r.OutputFileSymlinks) != 1 || r.OutputFileSymlinks[0].Path != "f" ||
		len(r.OutputDirectorySymlinks) != 1 || r.OutputDirectorySymlinks[0].Path != "d" {
		t.Errorf("got %v", r)
	}
	a, _ := declaring(command)
	m := made("d")
	if _, _, err := a.Result(m); !errors.Is(err, ErrOutputType) {
		t.Errorf("a file in place of a directory: %v", err)
	}
	m.ExitCode = 1
	if r, _, err := a.Result(m); err != nil || !proto.Equal(r, &repb.ActionResult{ExitCode: 1}) {
		t.Errorf("the same of a failure: %v, %v", r, err)
	}
	if r, _ := resultOf(t, command, made("f/")); len(r.OutputDirectories) != 1 {
		t.Errorf("a directory in place of a file: %v", r)
	}
	command.OutputPaths = []string{"f"}
	if r, _ := resultOf(t, command, made("d/", "f/")); len(r.OutputDirectories) != 1 || r.OutputDirectories[0].Path != "f" {
		t.Errorf("output_paths does not replace the old lists: %v", r)
	}
}

func TestTreesAndTheirDirectories(t *testing.T) {
	// The empty directory is a child of the root and of a deeper one.
	m := made("d/", "d/a/", "d/b/", "d/b/c/", "d/b/c/e/", "d/b/c/f", "d/z/", "d/z/g")
	command := &repb.Command{OutputPaths: []string{"d"}, OutputDirectoryFormat: repb.Command_DIRECTORY_ONLY}
	r, blobs := resultOf(t, command, m)
	d := r.OutputDirectories[0]
	tree, passed := treeIn(t, blobs, d), map[string]bool{}
	for _, dir := range append([]*repb.Directory{tree.Root}, tree.Children...) {
		own := cas.Of(encoded(t, dir))
		if _, stored := blobs[own]; passed[own.Hash] || !stored && own != cas.Empty {
			t.Errorf("%v is there twice, or is no blob", dir)
		}
		passed[own.Hash] = true
		for _, child := range dir.Directories {
			if passed[child.Digest.Hash] {
				t.Errorf("%s comes before its parent", child.Name)
			}
		}
	}
	if len(passed) != 5 || !d.IsTopologicallySorted || d.RootDirectoryDigest.GetHash() != cas.Of(encoded(t, tree.Root)).Hash {
		t.Errorf("%d directories of %v", len(passed), d)
	}
}

// Each directory once read all outputs after it, which took minutes here.
func TestVeryManyOutputDirectories(t *testing.T) {
	paths := numbered(100_000)
	m := made(paths...)
	for i := range m.Outputs {
		m.Outputs[i] = build.Output{Path: paths[i], Type: build.OutputDir}
	}
	if r, _ := resultOf(t, &repb.Command{OutputPaths: paths}, m); len(r.OutputDirectories) != len(paths) {
		t.Errorf("%d directories", len(r.OutputDirectories))
	}
}
