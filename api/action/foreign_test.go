package action

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"

	"gavel/cas"
	"gavel/raftfsm/build"
)

func encoded(t testing.TB, m proto.Message) []byte {
	t.Helper()
	raw, err := proto.Marshal(m)
	if err != nil {
		t.Fatal(err)
	}
	return raw
}

func platformOf(properties ...string) *repb.Platform {
	p := &repb.Platform{}
	for i := 0; i < len(properties); i += 2 {
		p.Properties = append(p.Properties, &repb.Platform_Property{Name: properties[i], Value: properties[i+1]})
	}
	return p
}

func onHost(*repb.Platform) (Place, error) {
	return Place{Root: build.PlatformHost, TimeoutMillis: ForeignTimeout, MaxTimeoutMillis: build.MaxTimeoutMillis}, nil
}

// An action is what the farm builds, whether its client speaks the first or the newest REAPI v2.
func TestForeignActionsOfOldAndNewClients(t *testing.T) {
	root := cas.Of([]byte("root"))
	env := []*repb.Command_EnvironmentVariable{{Name: "PATH", Value: "/bin"}, {Name: "LANG", Value: "C"}}
	image := "sha256:" + strings.Repeat("ab", 32)
	inImage := func(p *repb.Platform) (Place, error) {
		at, err := onHost(p)
		at.Root = p.Properties[0].Value
		return at, err
	}
	old := &repb.Command{
		Arguments: []string{"sh", "-c", "x"}, EnvironmentVariables: env, WorkingDirectory: "src/",
		//lint:ignore SA1019 clients of REAPI 2.0 have these
		OutputFiles: []string{"b", "a/c"}, OutputDirectories: []string{"a/b", "b"}, Platform: platformOf("root", image),
	}
	young := &repb.Command{Arguments: old.Arguments, EnvironmentVariables: env, WorkingDirectory: "src", OutputPaths: []string{"b", "a/c", "a/b"}}
	action := &repb.Action{InputRootDigest: root.Proto()}
	a, err := Foreign(encoded(t, action), encoded(t, old), inImage)
	if err != nil {
		t.Fatal(err)
	}
	action.Platform = platformOf("root", image)
	b, err := Foreign(encoded(t, action), encoded(t, young), inImage)
	if err != nil {
		t.Fatal(err)
	}
	if a.Digest != b.Digest {
		t.Errorf("the old client's action is %+v, the new one's %+v", a, b)
	}
	old.OutputPaths = young.OutputPaths // Justbuild sends both
	if both, err := Foreign(encoded(t, action), encoded(t, old), inImage); err != nil || both.Digest != a.Digest {
		t.Errorf("with the outputs in the old and the new fields it is %+v: %v", both, err)
	}
	if !slices.Equal(a.Outputs, []string{"src/a/b", "src/a/c", "src/b"}) || a.Env[0].Name != "LANG" || a.Root != image || a.TimeoutMillis != ForeignTimeout || a.WorkDir != "src" {
		t.Errorf("it is read as %+v", a)
	}
	raw, command, err := a.Encode()
	if err != nil {
		t.Fatal(err)
	}
	if again, err := Decode(raw, command); err != nil || again.Digest != a.Digest {
		t.Errorf("what a worker reads: %+v, %v", again, err)
	}
}

func TestForeignActionsThatCannotBeBuilt(t *testing.T) {
	good := func() (*repb.Action, *repb.Command) {
		return &repb.Action{InputRootDigest: cas.Empty.Proto()}, &repb.Command{Arguments: []string{"true"}, OutputPaths: []string{"a"}}
	}
	for name, change := range map[string]func(*repb.Action, *repb.Command){
		"the command is empty": func(_ *repb.Action, c *repb.Command) { c.Arguments = nil },
		"input root":           func(a *repb.Action, _ *repb.Command) { a.InputRootDigest = nil },
		"timeout":              func(a *repb.Action, _ *repb.Command) { a.Timeout = durationpb.New(-time.Second) },
		"clean relative path":  func(_ *repb.Action, c *repb.Command) { c.OutputPaths = []string{"../x"} },
		"working directory":    func(_ *repb.Action, c *repb.Command) { c.WorkingDirectory = "/etc" },
		"out of order or given": func(_ *repb.Action, c *repb.Command) {
			c.EnvironmentVariables = []*repb.Command_EnvironmentVariable{{Name: "A"}, {Name: "A"}}
		},
		"an invalid name, or a NUL": func(_ *repb.Action, c *repb.Command) {
			c.EnvironmentVariables = []*repb.Command_EnvironmentVariable{{Name: ""}}
		},
	} {
		a, c := good()
		if _, err := Foreign(encoded(t, a), encoded(t, c), onHost); err != nil {
			t.Fatal(err)
		}
		change(a, c)
		if _, err := Foreign(encoded(t, a), encoded(t, c), onHost); !errors.Is(err, ErrMalformed) || !strings.Contains(err.Error(), name) {
			t.Errorf("want an error with %q, got %v", name, err)
		}
	}
}

// FuzzForeign tries actions of strangers. Each that is taken can be read by a worker.
func FuzzForeign(f *testing.F) {
	f.Add(encoded(f, &repb.Action{InputRootDigest: cas.Empty.Proto(), Platform: platformOf("cpus", "1.5")}), encoded(f, &repb.Command{Arguments: []string{"true"}, OutputPaths: []string{"a"}}))
	f.Add([]byte{}, []byte{})
	f.Fuzz(func(t *testing.T, action, command []byte) {
		a, err := Foreign(action, command, onHost)
		if err != nil {
			if !errors.Is(err, ErrMalformed) {
				t.Fatalf("an error that does not say whose fault it is: %v", err)
			}
			return
		}
		rawAction, rawCommand, err := a.Encode()
		if err != nil {
			t.Fatal(err)
		}
		if again, err := Decode(rawAction, rawCommand); err != nil || again.Digest != a.Digest {
			t.Fatalf("what a worker reads: %+v, %v", again, err)
		}
	})
}

// What the farm delivered is said as REAPI has it: one entry for each declared output that is
// there, and a tree for each directory.
func TestResultHasWhatWasDeclared(t *testing.T) {
	file := func(path string) build.Output {
		return build.Output{Path: path, Type: build.OutputFile, Digest: cas.Of([]byte(path)).Sum(), Size: uint64(len(path)), Executable: path == "x"}
	}
	m := &build.Manifest{Status: build.StatusMissingOutput, Outputs: []build.Output{
		{Path: "dir", Type: build.OutputDir}, file("dir-a"), {Path: "dir/empty", Type: build.OutputDir}, file("dir/f"), {Path: "link", Type: build.OutputSymlink, Target: "x"}, file("x"),
	}}
	a := &Action{Outputs: []string{"dir", "dir-a", "link", "missing", "x"}}
	r, trees, err := a.Result(m)
	if err != nil {
		t.Fatal(err)
	}
	if len(r.OutputFiles) != 2 || r.OutputFiles[1].Path != "x" || !r.OutputFiles[1].IsExecutable || len(r.OutputSymlinks) != 1 || r.OutputSymlinks[0].Target != "x" || r.ExitCode != 0 {
		t.Errorf("files and links: %v", r)
	}
	if len(r.OutputDirectories) != 1 || len(trees) != 1 {
		t.Fatalf("directories: %v", r.OutputDirectories)
	}
	d, err := cas.FromProto(r.OutputDirectories[0].TreeDigest)
	if err != nil {
		t.Fatal(err)
	}
	var tree repb.Tree
	if err := proto.Unmarshal(trees[d], &tree); err != nil {
		t.Fatal(err)
	}
	if len(tree.Root.Files) != 1 || tree.Root.Files[0].Name != "f" || len(tree.Root.Directories) != 1 || tree.Root.Directories[0].Name != "empty" || len(tree.Children) != 1 {
		t.Errorf("the tree is %v", &tree)
	}
	if child := encoded(t, tree.Children[0]); cas.Of(child).Hash != tree.Root.Directories[0].Digest.Hash || !bytes.Equal(child, nil) {
		t.Errorf("its child is %v", tree.Children[0])
	}
}
