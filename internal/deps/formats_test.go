//go:build linux

package deps

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/internal/base/packagelocks"
	"gavel/internal/deps/fetch"
	"gavel/internal/deps/locktext"
	"gavel/internal/testkit/packageregistry"
	"gavel/internal/testkit/userinputtest"
	"gavel/verify/attest"
)

// format is a lock file that names one package for Linux, and where the build has its file.
type format struct{ name, text, place string }

// formats serves a stand-in package, and lets no setting name another registry.
func formats(t testing.TB) []format {
	const wheel, content = "pad-1.0-py3-none-any.whl", "the package"
	hash, integrity := fmt.Sprintf("%x", sha256.Sum256([]byte(content))), packageregistry.NPMIntegrity([]byte(content))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/simple/pad/" {
			fmt.Fprintf(w, `<a href="/%s#sha256=%s">`, wheel, hash)
		} else if strings.Contains(r.URL.Path, "pad-1.0") {
			fmt.Fprint(w, content)
		} else {
			http.NotFound(w, r)
		}
	}))
	t.Cleanup(server.Close)
	for name, value := range map[string]string{"npm_config_registry": server.URL, "npm_config_userconfig": os.DevNull, "PIP_INDEX_URL": server.URL + "/simple", "PIP_CONFIG_FILE": os.DevNull, "PIP_EXTRA_INDEX_URL": "", "PIP_FIND_LINKS": ""} {
		t.Setenv(name, value)
	}
	fill := strings.NewReplacer("WEB", server.URL, "WHEEL", wheel, "HASH", hash, "SRI", integrity).Replace
	return []format{
		{"pnpm-lock.yaml", fill("lockfileVersion: '9.0'\npackages:\n  '@a/pad@1.0.0':\n    resolution: {integrity: SRI}\n  mac@1.0.0:\n    resolution: {integrity: SRI}\n    os: [darwin]\nsnapshots:\n  '@a/pad@1.0.0(b@1.0.0)': {}\n  mac@1.0.0:\n    optional: true\n"), "npm/pnpm/@a/pad/-/pad-1.0.0.tgz"},
		{"pnpm-lock.yaml", fill("lockfileVersion: 5.4\npackages:\n  /pad/1.0.0_b@1.0.0:\n    resolution: {integrity: SRI}\n"), "npm/pnpm/pad/-/pad-1.0.0.tgz"},
		{"yarn.lock", fill("# yarn lockfile v1\n\n\"@a/pad@^1\", \"@a/pad@1\":\n  version \"1.0.0\"\n  resolved \"WEB/@a/pad/-/pad-1.0.0.tgz\"\n  integrity SRI\n  dependencies:\n    own \"1\"\n\n\"own@file:own\":\n  version \"1.0.0\"\n"), "npm/yarn/@a-pad-1.0.0.tgz"},
		// An alias has the package with another kind of hash, and Yarn before 1.0 wrote no quotes.
		{"yarn.lock", fill("pad@1:\n  version \"1.0.0\"\n  resolved \"WEB/pad-1.0.0.tgz\"\n  integrity SRI\n\"b@npm:pad@1\":\n  version \"1.0.0\"\n  resolved \"WEB/pad-1.0.0.tgz#" + strings.Repeat("0", 40) + "\"\nown@1:\n  resolved own-1.tgz#12\n"), "npm/yarn/pad-1.0.0.tgz"},
		{"uv.lock", fill("version = 1\nrequires-python = '==3.11.4'\n[[package]]\nname = 'a'\nsource = { virtual = '.' }\ndependencies = [{ name = 'pad' }, { name = 'win', marker = \"os_name == 'nt'\" }]\n[[package]]\nname = 'pad'\nversion = '1.0'\nsource = { registry = 'WEB/simple' }\nwheels = [{ url = 'WEB/WHEEL', hash = 'sha256:HASH' }]\n" +
			"[[package]]\nname = 'pad'\nversion = '0.9'\nsource = { registry = 'WEB/simple' }\nresolution-markers = [\"python_full_version < '3.10'\"]\nsdist = { url = 'WEB/pad-0.9.tar.gz', hash = 'sha256:HASH' }\n" +
			"[[package]]\nname = 'win'\nversion = '1'\nsource = { registry = 'WEB/simple' }\nsdist = { url = 'WEB/win-1.tar.gz', hash = 'sha256:HASH' }\n"), "python/" + wheel},
		{"poetry.lock", fill("[[package]]\nname = 'Pad'\nversion = '1.0'\nfiles = [{file = 'WHEEL', hash = 'sha256:HASH'}]\n[[package]]\nname = 'win'\nversion = '1'\nfiles = [{file = 'win-1-py3-none-win32.whl', hash = 'sha256:HASH'}]\n[metadata]\nlock-version = '2.0'\n"), "python/" + wheel},
		{"subprojects/pad.wrap", fill("[wrap-file]\nsource_url = WEB/gone\nsource_fallback_url = WEB/pad-1.0.tgz\nsource_filename = pad.tgz\nsource_hash = HASH\n[provide]\npad = dep\n"), "project/subprojects/packagecache/pad.tgz"},
	}
}

func bringText(t *testing.T, name, text string) (*Set, error) {
	return Bring(t.Context(), fetch.New(t.TempDir()), directory(t, map[string]string{name: text}), []string{name}, "", Observer{})
}

// laidOut returns the files of a set by their paths. It also checks that packagelocks.MayCopy allows each file that the
// set puts into the project.
func laidOut(t *testing.T, s *Set) map[string]string {
	out := map[string]string{}
	for _, e := range s.entries {
		f, err := s.open[e.Digest]()
		if err != nil {
			t.Fatal(err)
		}
		raw, err := io.ReadAll(f)
		f.Close()
		if err != nil {
			t.Fatal(err)
		}
		out[e.Path] = string(raw)
		if name, copied := strings.CutPrefix(e.Path, packagelocks.ProjectDir+"/"); copied && !packagelocks.MayCopy(name) {
			t.Errorf("the build gets %s in its project, but a check against the commit would refuse that file", name)
		}
	}
	return out
}

// A check against the commit accepts only the copied files that MayCopy allows. These formats are recoded if they are in
// UTF-16, so the build gets a copy. TestFormats and TestMirrorOfPnpm cover the other copies, through laidOut.
func TestMayCopyAllowsARecodedLockFile(t *testing.T) {
	for _, f := range formats(t) {
		wide := []byte{0xff, 0xfe}
		for _, ascii := range []byte(f.text) {
			wide = append(wide, ascii, 0)
		}
		s, err := bringText(t, f.name, string(wide))
		if err != nil {
			t.Fatalf("%s: %v", f.name, err)
		}
		if laidOut(t, s)[path.Join("tool", fetch.InProject(f.name))] == "" {
			t.Errorf("the build gets no copy of %s", f.name)
		}
	}
}

// comparePins demands that a check against the commit accepts the set of a lock file, and refuses a step without packages.
func comparePins(t *testing.T, f format, s *Set) {
	had := map[string]string{}
	for _, e := range s.entries {
		had[e.Path] = fmt.Sprintf("%x", e.Digest.Sum())
	}
	commit := packagelocks.Commit{Names: []string{f.name}, Content: func(name string) []byte { return map[string][]byte{f.name: []byte(f.text)}[name] }}
	pins := packagelocks.PinsOf(commit, commit.Names, nil, false)
	if err := pins.Compare(had); err != nil {
		t.Errorf("a check would refuse the honest packages: %v", err)
	}
	if pins.Compare(nil) == nil {
		t.Error("a check would accept a step without packages")
	}
}

func TestFormats(t *testing.T) {
	for _, f := range formats(t) {
		t.Run(f.name, func(t *testing.T) {
			s, err := bringText(t, f.name, f.text)
			if err != nil || len(s.Packages) != 1 {
				t.Fatal(s, err)
			}
			comparePins(t, f, s)
			laid, at := laidOut(t, s), ""
			for p, content := range laid {
				if content == "the package" {
					at = p
				}
			}
			if !strings.HasPrefix(at, f.place) {
				t.Errorf("the package is at %q, want %s", at, f.place)
			}
			if hook := "npm/headers.cjs"; strings.HasPrefix(at, "npm/") && (laid[hook] == "" || !slices.Contains(s.Env, attest.EnvVar{Name: "NODE_OPTIONS", Value: "--require " + Root + "/" + hook})) {
				t.Errorf("node-gyp would download Node's headers: %q", s.Env)
			}
			rewritten := f.name == "uv.lock"
			if strings.Contains(laid["project/"+f.name], Root+"/"+at) != rewritten {
				t.Errorf("the build's lock file is %q", laid["project/"+f.name])
			}
			a := &action.Action{Argv: []string{"make"}}
			s.Apply(a, nil)
			if (len(a.Argv) > 1) != (rewritten || strings.HasSuffix(f.name, ".wrap")) || !slices.Equal(a.OwnCommand(), []string{"make"}) {
				t.Errorf("the command is %q", a.Argv)
			}
			userinputtest.Hold(t, userinputtest.Ways(f.text), func(raw []byte) ([]attest.Dependency, error) {
				s, err := bringText(t, f.name, string(raw))
				if err != nil {
					return nil, err
				}
				return s.Packages, nil
			})
			for text, says := range map[string]string{"": f.name, f.text + "<<<<<<< HEAD\n": "merge conflict"} {
				if _, err := bringText(t, f.name, text); err == nil || !strings.Contains(err.Error(), says) {
					t.Errorf("got %v, want %q", err, says)
				}
			}
			dir := directory(t, map[string]string{f.name: f.text})
			if err := os.Truncate(filepath.Join(dir, f.name), locktext.MaxBytes+1); err != nil {
				t.Fatal(err)
			}
			if _, err := Bring(t.Context(), fetch.New(t.TempDir()), dir, []string{f.name}, "", Observer{}); err == nil || !strings.Contains(err.Error(), "32 MiB") {
				t.Errorf("a file past the limit: %v", err)
			}
		})
	}
}

func TestRefusedLocks(t *testing.T) {
	for _, c := range [][3]string{
		{"yarn.lock", "__metadata:\n  version: 8\n", "Yarn 2 or newer"},
		{"yarn.lock", "a@1:\n\tversion \"1\"\n", "line 2"},
		{"pnpm-lock.yaml", "lockfileVersion: '12.0'\n", "reads only versions 5, 6 and 9"},
		{"pnpm-lock.yaml", "lockfileVersion: '6.0'\npackages:\n  /a@1.0.0:\n    resolution: {}\n", "a 1.0.0: its resolution has no integrity"},
		{"uv.lock", "version = 1\n[[package]]\nname = 'a'\ndependencies = [{name = 'b'}]\n", "cut off"},
		{"pnpm-lock.yaml", "lockfileVersion: '6.0'\npackages:\n  /a@1:\n    name: ../../b\n    resolution: {integrity: x}\n", "points outside the registry"},
		{"pnpm-lock.yaml", "lockfileVersion: '6.0'\npackages:\n  /a@1:\n    resolution: {integrity: x, tarball: '%2e%2e/b'}\n", "points outside the registry"},
		{"pnpm-lock.yaml", "importers: {.: {configDependencies: {a: {}}}}\n---\nlockfileVersion: '9.0'\n", "configDependencies"},
		{"yarn.lock", "a@1:\n  resolved \"http://127.0.0.1/a/..#1\"\n", "does not end in a file name"},
		{"yarn.lock", "a@1:\n  resolved \"git+ext::sh#1\"\n", "not the address of a git repository"},
		{"pnpm-lock.yaml", "a:\n\tb: c\n", "indented with tabs"},
		{"pnpm-lock.yaml", "```yaml\na: b\n", "Markdown"},
		{"uv.lock", "version =\u00a01\n", "Line 1 has a no-break space"},
		{"poetry.lock", "[[package]]\nname = '../a'\n[metadata]\nlock-version = '2.0'\n", "with the invalid name"},
		{"subprojects/a.wrap", "[wrap-git]\nurl = 'a'\n", "quotes"},
		{"uv.lock", "version = 1\n[[distribution]]\nname = 'a'\n", "older than 0.3"},
		{"poetry.lock", "[[package]]\nname = 'a'\nfiles = [{file = '../a.zip', hash = 'sha256:" + strings.Repeat("0", 64) + "'}]\nsource = {type = 'url', url = 'file:///a'}\n[metadata]\nlock-version = '2.0'\n", "not a package file name"},
		{"requirements.txt", "a @ git+file:///a@" + strings.Repeat("0", 40), "from a git repository"},
		{"subprojects/a.wrap", "[wrap-file]\ndirectory = ../a\n", "must be a single directory name"},
		{"subprojects/a.wrap", "[wrap-git]\nurl = file:///a\nrevision = main\n", "all 40 digits"},
		{"subprojects/a.wrap", "[wrap-file]\nsource_url = file:///a\nsource_filename = ../a\n", "not a file name"},
	} {
		if _, err := bringText(t, c[0], c[1]); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%q: got %v, want %q", c[1], err, c[2])
		}
	}
}

func TestOtherSpellingsGiveTheSamePackages(t *testing.T) {
	all := formats(t)
	for old, spelled := range map[string]string{"optional: true": "optional: TRUE", "source_hash = ": "source_hash =\u00a0 "} {
		f := all[slices.IndexFunc(all, func(f format) bool { return strings.Contains(f.text, old) })]
		s, err := bringText(t, f.name, strings.Replace(f.text, old, spelled, 1))
		if err != nil || len(s.Packages) != 1 || laidOut(t, s)[f.place] != "the package" {
			t.Errorf("%s with %q: %v", f.name, spelled, err)
		}
	}
}

func TestFindThroughMake(t *testing.T) {
	dir := directory(t, map[string]string{"go.sum": "", "Cargo.lock": "", "yarn.lock": "", "uv.lock": "", "Makefile": "# no cargo\nall:\n\t$(GO) build\ndocs:\n\t@yarn docs\n"})
	if locks, maybe := Find(dir, []string{"make"}), LeftOut(dir, []string{"make"}); !slices.Equal(locks, []string{"go.sum"}) || !strings.HasSuffix(maybe, "--lock go.sum --lock yarn.lock") {
		t.Errorf("found %q, and maybe %q", locks, maybe)
	}
	if locks := Find(dir, []string{"uv", "build"}); len(locks) > 0 {
		t.Errorf("uv build would pack a changed %q", locks)
	}
}

// Meson needs the wraps that pin something or that meson.build asks for, also those of its subprojects.
func TestFindWraps(t *testing.T) {
	const branch = "[wrap-git]\nurl = file:///a\nrevision = main\n"
	pinned := strings.Replace(branch, "main", strings.Repeat("0", 40), 1)
	dir := directory(t, map[string]string{
		"meson.build": "subproject('asked')\n# subproject('loose')\n", "subprojects/asked.wrap": branch, "subprojects/loose.wrap": branch, "subprojects/pinned.wrap": pinned,
		"subprojects/inner.wrap": "[wrap-redirect]\nfilename = own/subprojects/inner.wrap\n", "subprojects/own/subprojects/inner.wrap": pinned, "subprojects/own/subprojects/pinned.wrap": pinned,
	})
	command, want := []string{"meson", "setup", "b"}, []string{"subprojects/asked.wrap", "subprojects/pinned.wrap", "subprojects/own/subprojects/inner.wrap"}
	if locks, maybe := Find(dir, command), LeftOut(dir, command); !slices.Equal(locks, want) || !strings.Contains(maybe, "get subprojects/loose.wrap, for lack") {
		t.Errorf("found %q, and maybe %q", locks, maybe)
	}
}

// FuzzFormats reads lock files that can reach nothing: the context has ended, and readers run no git.
func FuzzFormats(f *testing.F) {
	list := formats(f)
	for i, one := range list {
		f.Add(uint8(i), one.text)
	}
	ended, end := context.WithCancel(f.Context())
	end()
	dir := f.TempDir()
	web := fetch.New(f.TempDir())
	f.Fuzz(func(t *testing.T, kind uint8, text string) {
		name := filepath.Base(list[int(kind)%len(list)].name)
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		w, err := readers[packagelocks.FamilyOf(name)](ended, web, dir, []string{name}, Root)
		if err != nil {
			return
		}
		for _, file := range w.Files {
			if len(file.Sums) == 0 || !filepath.IsLocal(filepath.Join("family", file.Place)) {
				t.Errorf("%+v has no hash, or is outside", file)
			}
		}
	})
}

// A lock file of tiny entries stayed below the limit of bytes, and took gigabytes of memory or hours.
func TestLocksOfManyEntriesAreRefused(t *testing.T) {
	numbered := func(format string) string {
		var b strings.Builder
		for i := range 6000 {
			fmt.Fprintf(&b, format, i)
		}
		return b.String()
	}
	many := strings.Repeat("{},", locktext.MaxItems/2+1)
	for _, c := range [][3]string{
		{"pnpm-lock.yaml", "lockfileVersion: '9.0'\nx: {" + strings.Repeat("a,", locktext.MaxYAMLItems) + "}", "lines and entries"},
		{"pnpm-lock.yaml", "lockfileVersion: '9.0'\nx:\n" + strings.Repeat("-\u0085-\u2028-\u2029", locktext.MaxYAMLItems/3+1), "lines and entries"},
		{"package-lock.json", `{"x": [` + many + "{}]}", "lines and entries"},
		{"poetry.lock", "package = [" + many + "]", "lines and entries"},
		{"go.sum", strings.Repeat("\n", locktext.MaxItems+1), "lines and entries"},
		{"requirements.txt", strings.Repeat("\n", locktext.MaxItems+1), "lines and entries"},
		{"uv.lock", strings.Repeat("a.", 2*locktext.MaxItems+1) + "a = 1", "dots"},
		{"uv.lock", numbered("k%d = 1\n"), "more than 5000 keys"},
		{"uv.lock", numbered("[[package]]\n[t%d]\n"), "more than 5000 keys"},
		{"uv.lock", "[[package]]\nx = [{" + numbered("k%d = 1, ") + "z = 1}]", "more than 5000 keys"},
	} {
		if _, err := bringText(t, c[0], c[1]); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%s that begins with %.30q: %v", c[0], c[1], err)
		}
	}
	if err := locktext.TOML([]byte(numbered("[[package]]\nname = 'p%d'\n[package.extras]\na = 1\n")), new(struct{})); err != nil {
		t.Errorf("a lock of many packages: %v", err)
	}
}

// A stranger checks releases of projects that he does not trust, and those choose where packages come from.
func TestAForeignProjectReadsNoVariable(t *testing.T) {
	t.Setenv("CLOUD_SECRET", "hidden")
	for lock, project := range map[string]map[string]string{
		"package-lock.json": {"package-lock.json": `{"lockfileVersion": 3, "packages": {}}`, ".npmrc": "registry=http://127.0.0.1:1/${CLOUD_SECRET}/"},
		"requirements.txt":  {"requirements.txt": "-r more.txt", "more.txt": "--index-url http://127.0.0.1:1/${CLOUD_SECRET}/"},
	} {
		for _, foreign := range []bool{false, true} {
			web := fetch.New(t.TempDir())
			web.Release = &fetch.Release{Foreign: foreign}
			_, err := Bring(t.Context(), web, directory(t, project), []string{lock}, "", Observer{})
			if said := fmt.Sprint(err); strings.Contains(said, "reads a variable") != foreign || strings.Contains(said, "hidden") {
				t.Errorf("%s, foreign %v: %v", lock, foreign, err)
			}
		}
	}
}
