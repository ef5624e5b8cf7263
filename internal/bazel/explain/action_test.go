package explain

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"
	"pgregory.net/rapid"

	"gavel/cas"
	"gavel/cas/tree"
)

// memory is a Store that counts its reads.
type memory struct {
	blobs map[cas.Digest][]byte
	reads int
	stuck bool // a read ends only with its context
}

func newMemory() *memory { return &memory{blobs: map[cas.Digest][]byte{}} }

func (m *memory) Read(ctx context.Context, d cas.Digest) ([]byte, error) {
	m.reads++
	if m.stuck {
		<-ctx.Done()
		return nil, ctx.Err()
	}
	if raw, ok := m.blobs[d]; ok {
		return raw, nil
	}
	return nil, cas.NotFound(d)
}

func (m *memory) Rename(_ context.Context, d cas.Digest) (cas.Digest, error) {
	return d, cas.NotFound(d)
}

func (m *memory) put(message proto.Message) *repb.Digest {
	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(message)
	if err != nil {
		panic(err)
	}
	m.blobs[cas.Of(raw)] = raw
	return cas.Of(raw).Proto()
}

// files has the contents of a tree by path. "dir" is a directory, "link:X" a link, "exec:X" an executable file,
// and "newer:X" a file with a later time.
type files map[string]string

// whole returns the tree with the directories above its entries.
func (f files) whole() files {
	all := maps.Clone(f)
	for name := range f {
		for dir := path.Dir(name); dir != "."; dir = path.Dir(dir) {
			all[dir] = "dir"
		}
	}
	return all
}

func (f files) below(dir string) (names []string) {
	for _, name := range slices.Sorted(maps.Keys(f)) {
		if path.Dir(name) == dir {
			names = append(names, name)
		}
	}
	return names
}

func (m *memory) putTree(f files, dir string) *repb.Digest {
	d := new(repb.Directory)
	for _, name := range f.below(dir) {
		content, executable := strings.CutPrefix(f[name], "exec:")
		content, newer := strings.CutPrefix(content, "newer:")
		var properties *repb.NodeProperties
		if newer {
			properties = &repb.NodeProperties{Mtime: &timestamppb.Timestamp{Seconds: tree.EpochSeconds + 1}}
		}
		if target, ok := strings.CutPrefix(content, "link:"); ok {
			d.Symlinks = append(d.Symlinks, &repb.SymlinkNode{Name: path.Base(name), Target: target})
		} else if content == "dir" {
			d.Directories = append(d.Directories, &repb.DirectoryNode{Name: path.Base(name), Digest: m.putTree(f, name)})
		} else {
			d.Files = append(d.Files, &repb.FileNode{Name: path.Base(name), Digest: cas.Of([]byte(content)).Proto(), IsExecutable: executable, NodeProperties: properties})
		}
	}
	return m.put(d)
}

// spec is an action of a test.
type spec struct {
	argv, outputs string // with spaces between them
	env, platform map[string]string
	dir           string
	inputs        files
	uncacheable   bool
}

func (m *memory) putAction(s spec) cas.Digest {
	c := &repb.Command{Arguments: strings.Fields(s.argv), OutputPaths: strings.Fields(s.outputs), WorkingDirectory: s.dir}
	a := &repb.Action{InputRootDigest: m.putTree(s.inputs.whole(), "."), Platform: new(repb.Platform), DoNotCache: s.uncacheable}
	for _, name := range slices.Sorted(maps.Keys(s.env)) {
		c.EnvironmentVariables = append(c.EnvironmentVariables, &repb.Command_EnvironmentVariable{Name: name, Value: s.env[name]})
	}
	for _, name := range slices.Sorted(maps.Keys(s.platform)) {
		a.Platform.Properties = append(a.Platform.Properties, &repb.Platform_Property{Name: name, Value: s.platform[name]})
	}
	a.CommandDigest = m.put(c)
	d, _ := cas.FromProto(m.put(a))
	return d
}

func (m *memory) compare(c *Comparer, before, after cas.Digest) (Difference, error) {
	a, err := Read(context.Background(), m, before)
	b, failed := Read(context.Background(), m, after)
	if err := errors.Join(err, failed); err != nil {
		return Difference{}, err
	}
	m.reads = 0
	return c.Compare(context.Background(), a, b)
}

func TestChangesAreNamed(t *testing.T) {
	type vars = map[string]string
	script := strings.Repeat("a;", 50)
	for want, c := range map[string][2]spec{
		"":                                      {{argv: "cc", inputs: files{"a": "1"}}, {argv: "cc", inputs: files{"a": "1"}}},
		"argument -O1 changed to -O2":           {{argv: "cc -O1 a.c"}, {argv: "cc a.c -O2"}},
		"argument -g was added":                 {{argv: "cc -g"}, {argv: "cc -g -g"}},
		"argument -g was removed":               {{argv: "cc -g"}, {argv: "cc"}},
		"the order of the arguments changed":    {{argv: "ld a b"}, {argv: "ld b a"}},
		`variable CC changed from gcc to "a b"`: {{env: vars{"CC": "gcc", "X": ""}}, {env: vars{"CC": "a b", "X": ""}}},
		"variable A was removed; variable B was added with the value 1":     {{env: vars{"A": "1"}}, {env: vars{"B": "1"}}},
		"platform property memory changed from 1 to 2":                      {{platform: vars{"memory": "1"}}, {platform: vars{"memory": "2"}}},
		"the working directory changed from . to src":                       {{}, {dir: "src"}},
		"output a.d was added":                                              {{outputs: "a.o"}, {outputs: "a.d a.o"}},
		"file run changed from a file to an executable file":                {{inputs: files{"run": "1"}}, {inputs: files{"run": "exec:1"}}},
		"gen/a/x.h was added; old/ was removed":                             {{inputs: files{"old/a": "1", "old/b": "1"}}, {inputs: files{"gen/a/x.h": "1"}}},
		"the encoding of the action changed":                                {{outputs: "a b"}, {outputs: "b a"}},
		"argument …a;a;a;a;a;a;a;a;a;a;x changed to …a;a;a;a;a;a;a;a;a;a;y": {{argv: script + "x"}, {argv: script + "y"}},
		"z.c changed; a.c changed from one modification time to another":    {{inputs: files{"a.c": "newer:1", "z.c": "1"}}, {inputs: files{"a.c": "1", "z.c": "newer:2"}}},
	} {
		m := newMemory()
		d, err := m.compare(new(Comparer), m.putAction(c[0]), m.putAction(c[1]))
		var got []string
		for _, change := range d.Changes {
			got = append(got, Phrase(change.Proto()))
		}
		if err != nil || strings.Join(got, "; ") != want {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	}
}

// naive compares two whole trees path by path.
func naive(before, after files) (changes []string) {
	only := func(in files, name string) string {
		for in[name] == "dir" && len(in.below(name)) == 1 {
			name = in.below(name)[0]
		}
		if in[name] == "dir" {
			name += "/"
		}
		return name
	}
	union := maps.Clone(before)
	maps.Copy(union, after)
	for name := range union {
		switch dir := path.Dir(name); {
		case before[name] == after[name], dir != "." && (before[dir] != "dir" || after[dir] != "dir"):
		case before[name] == "":
			changes = append(changes, "file added "+only(after, name))
		case after[name] == "":
			changes = append(changes, "file removed "+only(before, name))
		default:
			changes = append(changes, "file changed "+name)
		}
	}
	return changes
}

func TestCompareAgreesWithANaiveComparison(t *testing.T) {
	word := rapid.SampledFrom([]string{"a", "b", "c"})
	paths := rapid.Map(rapid.SliceOfN(word, 1, 4), func(parts []string) string { return strings.Join(parts, "/") })
	trees := rapid.MapOfN(paths, rapid.SampledFrom([]string{"1", "2", "exec:1", "link:a", "link:b", "dir"}), 0, 8)
	rapid.Check(t, func(t *rapid.T) {
		m, c, shared := newMemory(), new(Comparer), trees.Draw(t, "shared")
		draw := func() (spec, []string) {
			s, argv := spec{inputs: files{}, env: rapid.MapOf(word, word).Draw(t, "env")}, rapid.SliceOfN(word, 0, 4).Draw(t, "argv")
			maps.Copy(s.inputs, shared)
			maps.Copy(s.inputs, trees.Draw(t, "own"))
			s.argv = strings.Join(argv, " ")
			return s, argv
		}
		before, oldArgv := draw()
		for range 3 { // the comparer remembers directories
			after, newArgv := draw()
			d, err := m.compare(c, m.putAction(before), m.putAction(after))
			if err != nil || d.Gone || d.More {
				t.Fatalf("%+v, %v", d, err)
			}
			var got []string
			env, argv, reordered := maps.Clone(before.env), slices.Clone(oldArgv), false
			for _, x := range d.Changes { // the changes must turn the old command into the new one
				switch {
				case x.Kind == Variable && env[x.Name] == x.Before && x.Before != x.After:
					env[x.Name] = x.After
				case x.Kind == Argument:
					if at := slices.Index(argv, x.Before); at >= 0 {
						argv = slices.Delete(argv, at, at+1)
					}
					argv, reordered = append(argv, strings.Fields(x.After)...), x.How == Reordered
				default:
					got = append(got, x.Kind+" "+x.How+" "+x.Name)
				}
			}
			maps.DeleteFunc(env, func(_, value string) bool { return value == "" })
			sorted := func(list []string) []string { return slices.Sorted(slices.Values(list)) }
			if !maps.Equal(env, after.env) || !slices.Equal(sorted(argv), sorted(newArgv)) ||
				reordered != (!slices.Equal(oldArgv, newArgv) && slices.Equal(sorted(oldArgv), sorted(newArgv))) {
				t.Fatalf("%+v does not lead from %+v to %+v", d.Changes, before, after)
			}
			if want := naive(before.inputs.whole(), after.inputs.whole()); !slices.Equal(sorted(got), sorted(want)) {
				t.Fatalf("got %q, want %q", sorted(got), sorted(want))
			}
		}
	})
}

func TestOnlyDirectoriesThatDifferAreRead(t *testing.T) {
	m, c, before := newMemory(), new(Comparer), files{"include/config.h": "1"}
	for i := range 50 {
		before[fmt.Sprintf("lib%d/a.h", i)] = fmt.Sprint(i)
	}
	after := maps.Clone(before)
	after["include/config.h"] = "2"
	for i, reads := range []int{4, 2} { // the second action shares include/
		before["own.c"], after["own.c"] = fmt.Sprint(i), fmt.Sprint(i)
		d, err := m.compare(c, m.putAction(spec{inputs: before}), m.putAction(spec{inputs: after}))
		if err != nil || len(d.Changes) != 1 || m.reads != reads {
			t.Errorf("%+v, %v after %d reads, want %d", d, err, m.reads, reads)
		}
	}
}

// Forty small directories can stand for a trillion files.
func TestHugeDifferenceIsCut(t *testing.T) {
	m := newMemory()
	huge := func(content string) cas.Digest {
		d := m.putTree(files{"f": content}, ".")
		for range 40 {
			d = m.put(&repb.Directory{Directories: []*repb.DirectoryNode{{Name: "a", Digest: d}, {Name: "b", Digest: d}}})
		}
		action, _ := cas.FromProto(m.put(&repb.Action{CommandDigest: cas.Empty.Proto(), InputRootDigest: d}))
		return action
	}
	if d, err := m.compare(new(Comparer), huge("1"), huge("2")); err != nil || !d.More || len(d.Changes) != maxChanges {
		t.Errorf("%d changes, more %v, %v", len(d.Changes), d.More, err)
	}
	if _, err := m.compare(&Comparer{work: maxWork - 100}, huge("1"), huge("2")); !errors.Is(err, errLimit) {
		t.Errorf("beyond the limit of work: %v", err)
	}
}

func FuzzDecode(f *testing.F) {
	m := newMemory()
	other, err := Read(f.Context(), m, m.putAction(spec{argv: "cc -c", env: map[string]string{"A": strings.Repeat("é", 50)}, inputs: files{"a/b": "1"}}))
	if err != nil {
		f.Fatal(err)
	}
	f.Add(m.blobs[other.Digest], m.blobs[other.Command])
	f.Fuzz(func(t *testing.T, raw, command []byte) {
		a, err := Decode(m, raw, command)
		if err != nil {
			return
		}
		d, _ := new(Comparer).Compare(t.Context(), other, a)
		for _, c := range d.Changes {
			if _, err := proto.Marshal(c.Proto()); err != nil {
				t.Error(err)
			}
		}
	})
}
