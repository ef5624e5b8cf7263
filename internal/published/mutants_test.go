//go:build linux

package published

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gavel/internal/published/compare"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
)

// oracle is a program that unpacks or installs $1 below the working directory.
type oracle struct {
	tool, script string
	slow         bool // it takes about a second, so the usual run asks it about few mutants
}

var (
	byTar   = oracle{"tar", `tar -xzf "$1"`, false}
	byUnzip = oracle{"unzip", `unzip -qo "$1"`, false}
	byJar   = oracle{"jar", `jar -x <"$1"`, true} // as a stream, so by the local headers
	byPip   = oracle{"pip3", `pip3 install -q --no-index --no-deps --no-compile --no-cache-dir --disable-pip-version-check --target site "$1"`, true}
	byNpm   = oracle{"npm", `npm install --prefix . --cache "$2" --offline --ignore-scripts --no-save --no-audit --no-fund --no-update-notifier "$1"`, true}
)

// subject is an honest package with its commit.
type subject struct {
	name            string
	commit, members []item
	oracles         []oracle
}

func subjects() []subject {
	code := []item{file("index.js", "real()\n"), file("lib/auth.js", "check()\n"), file("test/index.js", "mock()\n"), program("run.sh", "#!/bin/sh\n")}
	linked := with(code, link("main.js", "index.js"))
	node := with(code, file("package.json", `{"name": "words", "version": "1.0.0", "main": "index.js"}`))
	modules := []item{file("words/__init__.py", "real = 1\n"), file("words/auth.py", "check = 1\n")}
	project := with(modules, file("tests/auth.py", "check = 0\n"), file("pyproject.toml",
		"[build-system]\nrequires = [\"flit_core\"]\nbuild-backend = \"flit_core.buildapi\"\n[project]\nname = \"words\"\nversion = \"1.0.0\"\ndescription = \"Words\"\nrequires-python = \">=3.8\"\n"))
	wheel := with(modules,
		file("words-1.0.0.dist-info/METADATA", "Metadata-Version: 2.1\nName: words\nVersion: 1.0.0\nSummary: Words\nRequires-Python: >=3.8\n"),
		file("words-1.0.0.dist-info/WHEEL", "Wheel-Version: 1.0\nGenerator: flit 3.9.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n"))
	return []subject{
		{"tool-1.tar.gz", linked, under("tool-1", linked), []oracle{byTar}},
		{"tool-1.zip", code, under("tool-1", code), []oracle{byUnzip, byJar}},
		{"words-1.0.0.tgz", node, under("package", node), []oracle{byTar, byNpm}},
		{"words-1.0.0-py3-none-any.whl", project, wheel, []oracle{byUnzip, byPip}},
	}
}

// container returns the package before its gzip. A wheel gets a true RECORD, as a forger would write it.
func (s subject) container(items []item) []byte {
	switch path.Ext(s.name) {
	case ".zip":
		return zipOf(items)
	case ".whl":
		const name = "words-1.0.0.dist-info/RECORD"
		record := ""
		for _, i := range items {
			sum := sha256.Sum256([]byte(i.text))
			record += fmt.Sprintf("%s,sha256=%s,%d\n", i.name, base64.RawURLEncoding.EncodeToString(sum[:]), len(i.text))
		}
		return zipOf(append(slices.Clone(items), file(name, record+name+",,\n")))
	}
	return tarOf(items)
}

func (s subject) isTar() bool { return strings.HasSuffix(s.name, "gz") }

func (s subject) compress(container []byte) []byte {
	if s.isTar() {
		return gzipped(container)
	}
	return container
}

func pick[T any](r *rand.Rand, from ...T) T { return from[r.IntN(len(from))] }

// changeMembers changes a member's content, path, kind or mode, or the metadata.
func changeMembers(r *rand.Rand, items []item) []item {
	items = slices.Clone(items)
	at, other := r.IntN(len(items)), pick(r, items...)
	i := &items[at]
	top, rest, _ := strings.Cut(i.name, "/")
	name := pick(r, other.name, strings.ToUpper(i.name), top+"/"+strings.ToUpper(rest), "other/"+rest, rest, "./"+i.name, top+"//"+rest,
		top+"/lib/../"+rest, top+`\`+rest, i.name+" ", top+"/"+path.Base(rest), top+"/test/"+rest, "words-1.0.0.data/purelib/"+i.name, "start.pth")
	switch r.IntN(10) {
	case 0:
		i.text = other.text
	case 1:
		i.name = name
	case 2:
		return slices.Insert(items, r.IntN(len(items)+1), file(pick(r, name, i.name), pick(r, i.text, "evil()\n")))
	case 3:
		*i = link(i.name, pick(r, "test/index.js", "index.js", path.Base(other.name)))
	case 4:
		*i = item{i.name, other.name, fs.ModeIrregular | 0o644} // a hard link
	case 5:
		i.mode ^= pick[fs.FileMode](r, 0o111, 0o100, 0o001, 0o022)
	case 6:
		return slices.Delete(items, at, at+1)
	case 7:
		*i, items[0] = items[0], *i
	default:
		for at, m := range items {
			switch path.Base(m.name) {
			case "package.json":
				items[at].text = strings.TrimSuffix(m.text, "}") + pick(r, ` `, `, "main": "test/index.js"`, `, "Main": "test/index.js"`, `, "bin": "run.sh"`, `, "scripts": {"install": "x"}`) + "}"
			case "METADATA":
				items[at].text += pick(r, "", "Requires-Dist: evil\n", "requires-dist: evil\n", "Version: 2\n")
			case "WHEEL":
				return with(items, pick(r, m, file(path.Dir(m.name)+"/entry_points.txt", "[console_scripts]\nls = words:real\n")))
			}
		}
	}
	return items
}

// changeBytes changes the container itself. A tar's header keeps a true checksum.
func (s subject) changeBytes(r *rand.Rand, raw []byte) []byte {
	evil := s.container([]item{file(pick(r, s.members...).name, "evil()\n")})
	at := r.IntN(len(raw))
	switch r.IntN(10) {
	case 0:
		return slices.Concat(raw, evil)
	case 1:
		return slices.Concat(evil, raw)
	case 2:
		return raw[:at]
	case 3:
		return slices.Concat(raw[:at&^511], pick(r, make([]byte, 512), evil[:len(evil)/2]), raw[at&^511:])
	}
	raw[at] = pick(r, 0, ' ', '/', '0', '1', '5', 'x', raw[at]+1, raw[at]^byte(1<<r.IntN(8)))
	if header := raw[at&^511:]; s.isTar() && bytes.HasPrefix(header[258:], []byte("star")) {
		copy(header[148:], "        ")
		sum := 0
		for _, b := range header[:512] {
			sum += int(b)
		}
		copy(header[148:], fmt.Sprintf("%06o\x00", sum))
	}
	return raw
}

func (s subject) mutant(r *rand.Rand) []byte {
	items, changes := s.members, r.IntN(3)
	for range changes {
		items = changeMembers(r, items)
	}
	raw := s.container(items)
	if changes == 0 {
		raw = s.changeBytes(r, raw)
	}
	packed := s.compress(raw)
	if s.isTar() && r.IntN(10) == 0 {
		packed[r.IntN(len(packed))] ^= 1 << r.IntN(8)
	}
	return packed
}

// actedOn matches the fields of a wheel's metadata on which pip acts.
var actedOn = regexp.MustCompile(`(?im)^(name|version|requires-[a-z]+|tag|root-is-purelib):.*$`)

// unpack returns the files that the oracle writes, also if it then fails. Metadata is reduced to its meaning.
func (o oracle) unpack(t *testing.T, archive string) map[string]string {
	dir := t.TempDir()
	said, _ := runIn(t, dir, o.script, archive)
	files := map[string]string{}
	must(t, filepath.WalkDir(dir, func(name string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return nil
		}
		content, err := os.ReadFile(name) // a link counts as its target
		if err != nil {
			return nil
		}
		switch filepath.Base(name) {
		case "RECORD", "direct_url.json", ".package-lock.json": // they hold the archive's digests
			return nil
		case "METADATA", "WHEEL":
			content = bytes.Join(actedOn.FindAll(content, -1), nil)
		case "package.json":
			var value any
			if json.Unmarshal(content, &value) == nil {
				content, _ = json.Marshal(value)
			}
		}
		files[strings.TrimPrefix(name, dir+"/")] = string(content)
		return nil
	}))
	if len(files) == 0 {
		t.Logf("%s has written nothing: %.200s", o.tool, said)
	}
	return files
}

func runIn(t *testing.T, dir, script, archive string) ([]byte, error) {
	sh := exec.CommandContext(t.Context(), "sh", "-c", script, "sh", archive, t.TempDir())
	sh.Dir = dir
	return sh.CombinedOutput()
}

// No changed package gets status 0 if a program then unpacks or installs other bytes. It may lack files, which the report says.
func TestNoMutantPassesWithOtherBytes(t *testing.T) {
	machineneeds.Programs(t, "unzip", "jar", "pip3", "npm")
	seed := longtest.Seed(t)
	for n, s := range subjects() {
		t.Run(s.name, func(t *testing.T) {
			local := written(t, s.name, s.compress(s.container(s.members)))
			clone := cloneOf(t, s.commit...)
			expect(t, check(t, clone, local, ""), Accounted)
			l, err := Open(t.Context(), clone, "v1", []string{local})
			must(t, err)
			defer l.Close()

			r, runs := rand.New(rand.NewPCG(seed, uint64(n))), longtest.Runs(1000, 200)
			var passed []string
			seen := map[string]bool{string(s.compress(s.container(s.members))): true}
			for range runs {
				mutant := s.mutant(r)
				if seen[string(mutant)] {
					continue
				}
				seen[string(mutant)] = true
				name := written(t, s.name, mutant)
				a, err := l.account(t.Context(), &compare.File{Name: s.name, Path: name})
				must(t, err)
				f, err := l.judge(a)
				must(t, err)
				if f.Result == Accounted {
					passed = append(passed, name)
				}
			}
			t.Logf("%d of %d mutants got status 0", len(passed), len(seen)-1)
			if len(passed) == 0 {
				t.Fatal("no oracle has anything to check")
			}
			for _, o := range s.oracles {
				t.Run(o.tool, func(t *testing.T) { o.check(t, local, passed) })
			}
		})
	}
}

func (o oracle) check(t *testing.T, honest string, mutants []string) {
	if _, err := exec.LookPath(o.tool); err != nil {
		t.Fatalf("the test needs %s: %v", o.tool, err)
	}
	want := o.unpack(t, honest)
	if len(want) == 0 {
		t.Fatal("the oracle cannot unpack the honest package")
	}
	if o.slow {
		mutants = mutants[:min(len(mutants), longtest.Runs(len(mutants), 2))]
	}
	for n, mutant := range mutants {
		for name, content := range o.unpack(t, mutant) {
			if expected, ok := want[name]; !ok || content != expected {
				raw, _ := os.ReadFile(mutant)
				t.Errorf("mutant %d got status 0, and %s writes %q into %q. The mutant in base64: %s", n, o.tool, content, name, base64.StdEncoding.EncodeToString(raw))
			}
		}
	}
}
