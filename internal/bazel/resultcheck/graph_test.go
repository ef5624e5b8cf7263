package resultcheck

import (
	"bytes"
	"encoding/json"
	"maps"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// rule is an action of a graph in a test. Its target is //:NAME. A path that ends in a slash is a directory.
type rule struct {
	name, mnemonic, command string
	in, out                 []string
}

func paths(list ...string) []string { return list }

// printGraph returns the rules as bazel aquery prints them.
func printGraph(rules ...rule) []byte { return printGraphWith(nil, rules...) }

// printGraphWith adds fields to some actions, which it finds by their first outputs.
func printGraphWith(more map[string]map[string]any, rules ...rule) []byte {
	type object = map[string]any
	printed := map[string][]object{}
	add := func(list string, o object) int {
		o["id"] = len(printed[list]) + 1
		printed[list] = append(printed[list], o)
		return len(printed[list])
	}
	known := map[string]int{}
	ids := func(paths []string) (ids []int) {
		for _, path := range paths {
			if known[path] == 0 {
				parent := 0
				for name := range strings.SplitSeq(strings.TrimSuffix(path, "/"), "/") {
					parent = add("pathFragments", object{"label": name, "parentId": parent})
				}
				known[path] = add("artifacts", object{"pathFragmentId": parent, "isTreeArtifact": strings.HasSuffix(path, "/")})
			}
			ids = append(ids, known[path])
		}
		return ids
	}
	for _, r := range rules {
		inner := add("depSetOfFiles", object{"directArtifactIds": ids(r.in)})
		add("actions", object{
			"targetId": add("targets", object{"label": "//:" + r.name}), "mnemonic": r.mnemonic, "arguments": strings.Fields(r.command),
			"discoversInputs": strings.HasPrefix(r.command, "cc "),
			"inputDepSetIds":  []int{add("depSetOfFiles", object{"transitiveDepSetIds": []int{inner}})}, "outputIds": ids(r.out),
		})
		if len(r.out) > 0 {
			maps.Copy(printed["actions"][len(printed["actions"])-1], more[r.out[0]])
		}
	}
	return must(json.Marshal(printed))
}

// emptyDirectory is a text that workspace writes as a directory.
const emptyDirectory = "/"

func execRootOf(work string) string { return filepath.Join(work, "..", "base", "execroot", "main") }

// workspace writes the files of a workspace and of its output base, and returns the workspace. In their texts, $WORK is the workspace
// and $ROOT the execution root.
func workspace(t testing.TB, all files) string {
	dir := t.TempDir()
	work, execRoot := filepath.Join(dir, "my work"), filepath.Join(dir, "base", "execroot", "main")
	write := func(path, text string) {
		text = strings.NewReplacer("$ROOT", execRoot, "$WORK", work).Replace(text)
		err := os.MkdirAll(filepath.Dir(path), 0o755)
		if target, link := strings.CutPrefix(text, "-> "); err == nil && link {
			err = os.Symlink(target, path)
		} else if err == nil && text == emptyDirectory {
			err = os.Mkdir(path, 0o755)
		} else if err == nil {
			err = os.WriteFile(path, []byte(text), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	write(filepath.Join(execRoot, bin, ".keep"), "")
	write(filepath.Join(work, "bazel-out"), "-> "+filepath.Join(execRoot, "bazel-out"))
	write(filepath.Join(work, "bazel-bin"), "-> "+filepath.Join(execRoot, bin))
	for name, text := range all {
		if strings.HasPrefix(name, "external/") {
			write(filepath.Join(dir, "base", name), text)
		} else {
			write(filepath.Join(work, name), text)
		}
	}
	return work
}

var compileLib = rule{"lib", "CppCompile", "compile", paths("lib.c"), paths(bin + "lib")}

func TestABadGraphIsRefusedWithItsCause(t *testing.T) {
	good := printGraph(compileLib)
	for want, text := range map[string][]byte{
		"":                          append([]byte("\ufeff\r\n"), good...),
		"aquery may have failed":    []byte("\n"),
		"UTF-16":                    {0xff, 0xfe, '{', 0},
		"not the whole output":      good[:len(good)/2],
		"--output=jsonproto":        []byte("action 'Compiling lib.c'\n"),
		"it has no action":          []byte("{}"),
		"--noinclude_commandline":   printGraph(rule{"lib", "CppCompile", "", nil, paths(bin + "lib")}),
		"--noinclude_artifacts":     printGraph(rule{"lib", "CppCompile", "compile", nil, nil}),
		"does not define it":        bytes.Replace(good, []byte(`"outputIds":[2]`), []byte(`"outputIds":[9]`), 1),
		"artifact 1 has no valid p": []byte(`{"artifacts": [{"id": 1, "pathFragmentId": 1}], "pathFragments": [{"id": 1, "label": "a", "parentId": 1}]}`),
	} {
		if _, err := ReadGraph(bytes.NewReader(text)); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("the error is %v, want %q", err, want)
		}
	}
}

func TestNamedFilesMustBeInTheGraph(t *testing.T) {
	test := rule{"a_test", "TestRunner", "a_test", nil, paths(logDir("a_test") + "/test.log")}
	work := workspace(t, files{bin + "lib": "L", bin + "old": "O", "dist/lib": "L", "link": "-> bazel-bin/lib", "loop": "-> loop", test.out[0]: "log"})
	g := must(ReadGraph(bytes.NewReader(printGraph(compileLib, test))))
	for name, want := range map[string]string{
		"bazel-bin/lib": "", "link": "", bin + "lib": "",
		"bazel-bin/missing": "does not exist",
		"bazel-bin/old":     "no action of the graph makes",
		"bazel-bin":         "no action of the graph makes",
		"dist/lib":          "not a copy",
		"loop":              "links",
		test.out[0]:         "a report of the test",
	} {
		if _, err := NewShipment(g, work, paths(filepath.Join(work, name)), nil); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: the error is %v, want %q", name, err, want)
		}
	}
	for _, label := range paths("", ":", "-//app", ":all", "...", "//...", "//app:all", "//app:*") {
		if _, err := NewShipment(g, work, nil, paths(label)); err == nil {
			t.Errorf("%s is taken as one target", label)
		}
	}
	if s := must(NewShipment(g, work, nil, paths("//app", "@//app:app", "@@//app:app"))); strings.Join(s.Accepted(), " ") != "//app:app" {
		t.Errorf("the accepted targets are %q", s.Accepted())
	}
	if _, err := NewShipment(g, t.TempDir(), nil, nil); err == nil {
		t.Error("tests are taken outside a workspace, where no file shows which run is today's")
	}
	if _, err := NewShipment(must(ReadGraph(bytes.NewReader(printGraph(compileLib)))), work, nil, nil); err == nil {
		t.Error("a shipment without files and tests is taken")
	}
}

// No graph makes the gate crash or run in a circle, and none passes a test that the record lacks.
func FuzzReadGraph(f *testing.F) {
	test := rule{"a_test", "TestRunner", "a_test", paths(bin + "link"), paths(logDir("a_test") + "/test.log")}
	f.Add(printGraph(compileLib, rule{"link", "Symlink", "", paths(bin + "lib"), paths(bin + "link")}, test))
	f.Add(printGraph(rule{"link", "Symlink", "", paths(bin + "link"), paths(bin + "link")}, test))
	work := workspace(f, nil)
	f.Fuzz(func(t *testing.T, text []byte) {
		g, err := ReadGraph(bytes.NewReader(text))
		if err != nil {
			return
		}
		for _, accepted := range [][]string{nil, {"//:a_test"}} {
			s, err := NewShipment(g, work, nil, accepted)
			if err != nil {
				return
			}
			farm := newFakeFarm()
			if report := must(Judge(t.Context(), farm, farm.check, &Question{Shipment: s})); accepted == nil && report.Incomplete == nil {
				t.Error("a test without a run passes")
			}
		}
	})
}

func FuzzListedFiles(f *testing.F) {
	f.Add("a.o: a.c \\\n my\\ lib.h $$x\\#\n")
	f.Fuzz(func(t *testing.T, rule string) {
		if paths := listedFiles(rule + " \n last.h"); paths[len(paths)-1] != "last.h" {
			t.Errorf("the last path is %q", paths[len(paths)-1])
		}
	})
}

// The gate once skipped each runfile that led out of Bazel's output directory, as it does for a source.
func TestARunfileMustLeadToAFileOfTheGraph(t *testing.T) {
	gather := rule{"lib", "Middleman", "", paths(bin+"lib", "data.txt"), paths("bazel-out/k8-fastbuild/internal/_middlemen/lib-runfiles")}
	g := must(ReadGraph(bytes.NewReader(printGraph(compileLib, gather))))
	for target, taken := range map[string]bool{"data.txt": true, "foreign": false} {
		work := workspace(t, files{bin + "lib": "L", "data.txt": "data", "foreign": "F", bin + "lib.runfiles/main/lib": "-> ../../lib"})
		if err := os.Symlink(filepath.Join(work, target), filepath.Join(work, bin, "lib.runfiles/main/data.txt")); err != nil {
			t.Fatal(err)
		}
		if _, err := NewShipment(g, work, paths(filepath.Join(work, "bazel-bin/lib.runfiles")), nil); (err == nil) != taken {
			t.Errorf("with a link to %s, the error is %v", target, err)
		}
	}
}
