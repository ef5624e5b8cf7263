package upload

import (
	"bytes"
	"crypto/ed25519"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"math/big"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	reapi "gavel/api/action"
	"gavel/cas/tree"
	"gavel/cas/tree/ignore"
	"gavel/internal/display/words"
	"gavel/internal/farmdir"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/userinputtest"
	"gavel/verify/keys"
)

// selected are the files and links that a directory's inputs have, with their offsets.
func selected(t testing.TB, s *selection) map[string]int64 {
	t.Helper()
	entries, err := tree.Scan(t.Context(), s.dir, s.options())
	if err != nil {
		t.Fatal(err)
	}
	got := map[string]int64{}
	for _, e := range entries {
		if e.Type != tree.Dir {
			got[e.Path] = e.OffsetSeconds
		}
	}
	return got
}

// NewFarmFiles is set by farmfiles_test.go.
var NewFarmFiles func(testing.TB, string) farmdir.Dir

// No builder gets a farm's files that are in a directory, whatever their names are. In the
// first example of gavel submit --help, ./farm was among the sources.
func TestFarmsAreNeverInputs(t *testing.T) {
	dir := t.TempDir()
	farm := NewFarmFiles(t, filepath.Join(dir, "farm"))
	files.Write(t, dir, map[string]string{
		"main.c": "source", "farm.json": `{"endpoints":["cow"]}`, "tools/keys/admin": "a text",
		".gavelignore": "!farm\n!farm/**\n!*\n",
		"begun/lock":   "", "begun/nodes.lock": "", // a moment after gavel up began
	})
	copyTo := func(name string, without ...string) {
		at := filepath.Join(dir, name)
		if err := os.CopyFS(at, os.DirFS(string(farm))); err != nil {
			t.Fatal(err)
		}
		for _, w := range without {
			if err := os.RemoveAll(filepath.Join(at, w)); err != nil {
				t.Fatal(err)
			}
		}
	}
	copyTo("old/backup")
	copyTo("old/half made", "up.json", "farm.json", "coordinator-1", "worker-1", "worker-2")
	copyTo("old/no keys", "keys")
	copyTo("old/no settings", "up.json")
	if err := os.Symlink(string(farm), filepath.Join(dir, "current")); err != nil { // absolute: refused if it were an input
		t.Fatal(err)
	}
	link := filepath.Join(t.TempDir(), "link")
	if err := os.Symlink(dir, link); err != nil {
		t.Fatal(err)
	}
	want := []string{".gavelignore", "farm.json", "main.c", "tools/keys/admin"}
	for _, d := range []string{dir, link} {
		s := &selection{dir: d}
		got := selected(t, s)
		if len(got) != len(want) || slices.ContainsFunc(want, func(p string) bool { _, ok := got[p]; return !ok }) {
			t.Errorf("%s: inputs are %v, want %q", d, got, want)
		}
		var said bytes.Buffer
		s.reportExcluded(files.SayTo(&said))
		if got, want := said.String(), "not uploaded: begun, current, farm, old/backup and 3 more (a farm's directory)\n"; got != want {
			t.Errorf("it says %q, want %q", got, want)
		}
	}
}

// A private key of gavel's is recognised by its content.
func TestKeysAreNeverInputs(t *testing.T) {
	dir := t.TempDir()
	farm := NewFarmFiles(t, filepath.Join(t.TempDir(), "elsewhere"))
	if _, err := keys.CreateEncrypted(filepath.Join(dir, "alice"), keys.ECDSAP256, []byte("x")); err != nil {
		t.Fatal(err)
	}
	read := func(path string) string {
		content, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		return string(content)
	}
	admin := read(farm.Key(farmdir.KeyAdmin))
	files.Write(t, dir, map[string]string{
		"notes.txt": admin, "docs/\x1b[31mkey": read(farm.Key(farmdir.KeyRequesterLog)), "w.json": read(filepath.Join(farm.Node("worker-1"), "worker-1.json")),
		"public": read(farm.Key(farmdir.KeyAdmin) + ".pub"), "key_test.go": "package x\n\nconst key = `\n" + admin + "`\n",
	})
	s := &selection{dir: dir}
	if got, want := selected(t, s), map[string]int64{"alice.pub": 0, "key_test.go": 0, "public": 0}; !reflect.DeepEqual(got, want) {
		t.Errorf("inputs are %v, want %v", got, want)
	}
	var said bytes.Buffer
	s.reportExcluded(files.SayTo(&said))
	if got, want := said.String(), `not uploaded: alice, "docs/\x1b[31mkey", notes.txt, w.json (gavel's private keys and other secrets)`+"\n"+
		"if a build needs such a file, and others may read it, add a line such as this to .gavelignore: !/PATH\n"; got != want {
		t.Errorf("it says %q, want %q", got, want)
	}
}

// A directory full of servers' keys with their certificates, and thousands of outputs,
// take no longer than the files themselves do.
func TestManyKeysAndOutputs(t *testing.T) {
	longtest.Slow(t)
	dir := t.TempDir()
	s, want := &selection{dir: dir, outputs: map[string]bool{}}, map[string]int64{}
	for i := range 1000 {
		public, key, err := ed25519.GenerateKey(nil)
		if err != nil {
			t.Fatal(err)
		}
		private, err := x509.MarshalPKCS8PrivateKey(key)
		if err != nil {
			t.Fatal(err)
		}
		template := &x509.Certificate{SerialNumber: big.NewInt(1)}
		certificate, err := x509.CreateCertificate(nil, template, template, public, key)
		if err != nil {
			t.Fatal(err)
		}
		name, output := fmt.Sprintf("tls/%d", i), fmt.Sprintf("out/%d", i)
		files.Write(t, dir, map[string]string{
			name + ".key": string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})),
			name + ".crt": string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: certificate})),
			output + "/x": "",
		})
		s.outputs[output] = true
		want[name+".crt"], want[output+"/x"] = 0, tree.MinOffsetSeconds
	}
	begun := time.Now()
	if got := selected(t, s); !reflect.DeepEqual(got, want) || len(s.keys) > 0 {
		t.Errorf("%d inputs, want %d: taken for gavel's keys are %s", len(got), len(want), words.Paths(s.keys))
	}
	if took := time.Since(begun); took > longtest.Timeout(time.Minute) {
		t.Errorf("it took %v", took)
	}
}

func TestIgnoreFile(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{
		".gavelignore": "\ufeff*.log\r\n/build/\r\n!keep.log\r\n", "a.log": "", "keep.log": "", "sub/b.log": "", "build/x": "", "sub/build/x": "",
		"sub/.gavelignore": "!b.log\nbuild/x", "main.c": "", ".env": "TOKEN=x\n", "web/.env": "TOKEN=x\n", "web/.gavelignore": ".env # mine\n",
	})
	s := &selection{dir: dir}
	want := map[string]int64{".gavelignore": 0, "keep.log": 0, "sub/b.log": 0, "sub/.gavelignore": 0, "main.c": 0, "web/.gavelignore": 0}
	if got := selected(t, s); !reflect.DeepEqual(got, want) {
		t.Errorf("inputs are %v, want %v", got, want)
	}
	var said bytes.Buffer
	s.reportExcluded(files.SayTo(&said))
	if want := "not uploaded: .env (secrets that git does not track); 4 paths named in .gavelignore\n"; !strings.HasPrefix(said.String(), want) {
		t.Errorf("it says %q, want %q", said.String(), want)
	}
	// If .gavelignore cannot be read, the files that it names must not be uploaded.
	for what, put := range map[string]func(path string) error{
		"a directory": func(p string) error { return os.Mkdir(p, 0o755) }, "a link to nowhere": func(p string) error { return os.Symlink("gone", p) },
		"a huge file": func(p string) error { return os.WriteFile(p, make([]byte, maxIgnoreBytes+1), 0o644) },
	} {
		dir := t.TempDir()
		if err := put(filepath.Join(dir, IgnoreName)); err != nil {
			t.Fatal(err)
		}
		s := &selection{dir: dir}
		if _, err := tree.Scan(t.Context(), dir, s.options()); err == nil || !strings.Contains(err.Error(), "Nothing was submitted") {
			t.Errorf("%s: %v", what, err)
		}
	}
}

// A file that Windows named was once an input like any other, and said nothing.
func TestIgnoreFileUnderOtherNames(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{
		".GavelIgnore": "secret", "secret": "", "a/.gavelignore.txt": "gehéim", "a/gehéim": "", "b/.gavelignore": "one", "b/gavelignore.txt": "two", "b/one": "", "b/two": "",
	})
	s := &selection{dir: dir}
	want := map[string]int64{".GavelIgnore": 0, "a/.gavelignore.txt": 0, "b/.gavelignore": 0, "b/gavelignore.txt": 0, "b/two": 0}
	if got := selected(t, s); !reflect.DeepEqual(got, want) {
		t.Errorf("inputs are %v, want %v", got, want)
	}
	var said bytes.Buffer
	s.reportExcluded(files.SayTo(&said))
	for _, says := range []string{
		".GavelIgnore was read as .gavelignore\n", "a/.gavelignore.txt was read as .gavelignore\n", "b/gavelignore.txt was not read, because .gavelignore is beside it\n",
		"not uploaded: 3 paths",
	} {
		if !strings.Contains(said.String(), says) {
			t.Errorf("it does not say %q:\n%s", says, &said)
		}
	}
}

// A .gavelignore that was saved on Windows works. If it cannot be read, nothing is uploaded, because files that it names
// could be uploaded by mistake.
func TestIgnoreFileAsPeopleSaveIt(t *testing.T) {
	dir := t.TempDir()
	ways := append(userinputtest.Ways("# mine\n*.log\nbuild/\n"), userinputtest.Way{Name: "in a code page", Raw: []byte("*.log\ngeh\xe9im\n"), Cause: `line 2, "geh\xe9im", is not in UTF-8`})
	userinputtest.Hold(t, ways, func(raw []byte) (ignore.Patterns, error) {
		files.Write(t, dir, map[string]string{IgnoreName: string(raw)})
		return (&selection{dir: dir}).readGavelIgnore(".")
	})
}

// A file that is out of date here must be out of date for make on the farm too.
func TestStaleProductsStayStale(t *testing.T) {
	if tree.EpochSeconds != reapi.SourceDateEpoch {
		t.Fatal("a tree counts from another time than that of all inputs")
	}
	for what, c := range map[string]struct {
		files   []string // from the oldest to the newest
		outputs []string
		want    map[string]int64 // offsets other than 0
	}{
		"a fresh checkout":     {[]string{"Makefile", "main.c", "util.c"}, []string{"app"}, map[string]int64{}},
		"up to date":           {[]string{"main.c", "util.c", "main.o", "util.o", "gen/tab"}, []string{"app"}, map[string]int64{}},
		"an edited source":     {[]string{"package.json", "node_modules/.stamp", "main.o", "main.c"}, []string{"app"}, map[string]int64{"main.c": 1}},
		"an edited header":     {[]string{"main.c", "main.o", "util.o", "api.h"}, []string{"app"}, map[string]int64{"api.h": 1}},
		"what git ignores":     {[]string{"gen/tab", "tab.y"}, []string{"app"}, map[string]int64{"tab.y": 1}},
		"what make makes":      {[]string{"Makefile", "version.h", "main.c", "version.txt"}, []string{"app"}, map[string]int64{"main.c": 1, "version.txt": 1}},
		"an output":            {[]string{"in", "out"}, []string{"out"}, map[string]int64{"out": -1}},
		"an output older":      {[]string{"out", "in"}, []string{"out"}, map[string]int64{"out": -1}},
		"a directory":          {[]string{"in", "out/a", "out/b/c", "outer"}, []string{"out"}, map[string]int64{"out/a": -1, "out/b/c": -1}},
		"an output and others": {[]string{"main.o", "app", "main.c"}, []string{"app"}, map[string]int64{"app": -1, "main.c": 1}},
	} {
		dir := t.TempDir()
		there := map[string]string{".gitignore": "gen/\nnode_modules\n"}
		for _, f := range c.files {
			there[f] = "text"
		}
		if _, ok := there["Makefile"]; ok {
			there["Makefile"] = "version.h: version.txt\n\techo >version.h\n"
		}
		files.Write(t, dir, there)
		files.Modify(t, dir, append([]string{".gitignore"}, c.files...)...)
		o := &Inputs{Dir: dir, Action: &reapi.Action{Outputs: c.outputs}}
		got := selected(t, &selection{dir: dir, outputs: o.outputsHere()})
		for path, offset := range got {
			if offset == 0 {
				delete(got, path)
			}
		}
		if !reflect.DeepEqual(got, c.want) {
			t.Errorf("%s: offsets %v, want %v", what, got, c.want)
		}
	}
}

// If the directory of an output is a link, the output is where the link leads.
func TestOutputsBehindLinks(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"build/app": "", "in": ""})
	if err := os.Symlink("build", filepath.Join(dir, "bin")); err != nil {
		t.Fatal(err)
	}
	o := &Inputs{Dir: dir, Action: &reapi.Action{Outputs: []string{"bin/app"}}}
	if got, want := selected(t, &selection{dir: dir, outputs: o.outputsHere()}), map[string]int64{"bin": 0, "build/app": -1, "in": 0}; !reflect.DeepEqual(got, want) {
		t.Errorf("offsets %v, want %v", got, want)
	}
}
