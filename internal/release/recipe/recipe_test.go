//go:build linux

package recipe

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/cas"
	"gavel/cas/plaindir"
	"gavel/cas/tree"
	"gavel/internal/project/upload"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/packageregistry"
	"gavel/sandbox"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

const (
	config = `{"architecture":"amd64","os":"linux","config":{"Env":["PATH=/opt/bin","CC=image"],"WorkingDir":"/work"}}`
	large  = "the content of Git LFS\n"
)

var releaseTable = fmt.Sprintf("[release]\nfarm = '%064d'\naccount = '%064d'\n", 1, 2)

// commit makes a commit whose id is the same on every machine, and tags it.
func commit(t *testing.T, dir, tag string, content map[string]string) {
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Setenv("GIT_AUTHOR_DATE", "1700000000 +0100")
	t.Setenv("GIT_COMMITTER_DATE", "1700000001 +0100")
	for _, name := range []string{"GIT_AUTHOR_NAME", "GIT_AUTHOR_EMAIL", "GIT_COMMITTER_NAME", "GIT_COMMITTER_EMAIL"} {
		t.Setenv(name, "x")
	}
	files.Write(t, dir, content)
	files.GitIn(t, dir, "init", "-q", "--object-format=sha1")
	files.GitIn(t, dir, "add", "-A")
	files.GitIn(t, dir, "commit", "-qm", tag)
	files.GitIn(t, dir, "tag", tag)
}

// project has each kind of file, and each kind of job.
func project(t *testing.T) (dir string) {
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	dir = t.TempDir()
	commit(t, dir, "v0", map[string]string{"old": "old\n"})
	commit(t, filepath.Join(dir, "lib"), "lib-1", map[string]string{"lib.c": "lib\n"})
	for link, target := range map[string]string{"link": "sub/in", "outside": "/etc/passwd"} {
		must(0, os.Symlink(target, filepath.Join(dir, link)))
	}
	must(0, os.WriteFile(filepath.Join(dir, "run.sh"), []byte("true\n"), 0o755))
	commit(t, dir, "v1", map[string]string{
		"sub/in": "in\n", "dos.txt": "a\r\nb\r\n", "docs/a": "a\n", ".gavelignore": "docs/\n", "stale": "stale\n",
		"large": fmt.Sprintf("version https://git-lfs.github.com/spec/v1\noid %s\nsize %d\n", cas.Of([]byte(large)).OCI(), len(large)),
		"gavel.toml": fmt.Sprintf(`[jobs.build]
image = "%s"
env = { CC = "own" }
command = ["./tool", "-o", "out/app"]
outputs = ["out/app", "stale"]
reports = ["log"]
cpus = 2
[jobs.test]
needs = ["build"]
command = "out/app --test"
reports = ["junit.xml"]
[jobs.part]
dir = "sub"
command = "mkdir made; cp in made/part"
outputs = ["made/part"]
disk = "1GiB"
`, cas.Of([]byte(config)).OCI()) + releaseTable + "jobs = ['test', 'part']\n",
	})
	files.Write(t, dir, map[string]string{"large": large})
	return dir
}

// version2 sets a commit up for recipe 2.
func version2(c *Commit) { must(0, c.Use(2)) }

// actions returns the action of each job of a tag, by default with recipe 1. Each output is a file with its own path as content.
func actions(t *testing.T, dir, tag string, setUp ...func(*Commit)) map[string]*Action {
	t.Helper()
	c := must(Open(t.Context(), dir, tag))
	t.Cleanup(c.Close)
	must(0, c.Use(1))
	for _, f := range setUp {
		f(c)
	}
	all, results := map[string]*Action{}, Results{}
	for _, j := range c.All {
		var own []byte
		if image, _ := Image(j); image != sandbox.HostRoot {
			own = []byte(config)
		}
		all[j.Name] = must(must(c.Prepare(t.Context(), j, own)).Action(results))
		for _, p := range j.Outputs() {
			results[j] = append(results[j], upload.Made{Entry: tree.Entry{Path: p, Type: tree.File, Digest: cas.Of([]byte(p))}})
		}
	}
	return all
}

func digests(all map[string]*Action) string {
	var lines []string
	for name, a := range all {
		lines = append(lines, name+" "+a.Digest.Hash+"\n")
	}
	slices.Sort(lines)
	return strings.Join(lines, "")
}

// version1 must never change: released proofs have these digests. If a change in any package alters one, keep the old
// behaviour for this version, and add a version.
const version1 = `build 2c4faf9fe97404f04ab6d485ae869ea2c66a52cbd2d72b3150d127255c4fe607
part b160a94cfff9d64cbd246516f4e7d0fffc3e1f491f72064adbae7a279bf15f3f
test 37a79d0991dd91cc04cbd8e044097171719e7ddd7256922da00d1712335d59a2
`

func TestVersion1GivesItsVectorsInEveryClone(t *testing.T) {
	dir := project(t)
	if got := digests(actions(t, dir, "")); got != version1 {
		t.Fatalf("got\n%s", got)
	}
	// The clone gains tags and commits, the tag becomes annotated, and the user's files and settings change.
	files.GitIn(t, dir, "tag", "-fam", "signed", "v1")
	files.GitIn(t, dir, "tag", "latest")
	commit(t, dir, "v2", map[string]string{"sub/in": "new\n", "gavel.toml": "broken", ".gavelignore": "*"})
	files.GitIn(t, dir, "config", "core.autocrlf", "true")
	files.Write(t, dir, map[string]string{"untracked": "x", "lib/lib.c": "edited"})
	if got := digests(actions(t, filepath.Join(dir, "sub"), "v1")); got != version1 {
		t.Errorf("after the changes got\n%s", got)
	}
	if got := digests(actions(t, dir, "latest")); got == version1 {
		t.Error("another tag of the commit has the same actions")
	}
}

// unpack writes an action's inputs as a worker does.
func unpack(t *testing.T, a *Action) string {
	store, dir := must(plaindir.Create(t.TempDir())), t.TempDir()
	defer store.Close()
	must(a.Upload(t.Context(), cas.InProcess{Store: store}))
	var entries []tree.Entry
	must(0, must(tree.Load(t.Context(), cas.InProcess{Store: store}, a.InputRoot, tree.Limits{})).Walk(func(e tree.Entry) error {
		entries = append(entries, e)
		return nil
	}))
	slices.SortFunc(entries, byPath)
	must(0, tree.Download(t.Context(), cas.InProcess{Store: store}, entries, dir, tree.Options{}))
	return dir
}

func TestABuildSeesTheCommitAndItsOneTag(t *testing.T) {
	all := actions(t, project(t), "v1")
	dir := unpack(t, all["build"])
	for name, want := range map[string]string{"large": large, "dos.txt": "a\r\nb\r\n", "link": "in\n", "lib/lib.c": "lib\n", "docs/a": "", "outside": ""} {
		if got, _ := os.ReadFile(filepath.Join(dir, name)); string(got) != want {
			t.Errorf("%s has %q, want %q", name, got, want)
		}
	}
	for _, dir := range []string{dir, unpack(t, all["part"])} {
		for command, want := range map[string]string{"describe --dirty": "v1", "tag": "v1", "status --porcelain": "", "rev-list --count HEAD": "1"} {
			if got := strings.TrimSpace(files.GitIn(t, dir, strings.Fields(command)...)); got != want {
				t.Errorf("git %s says %q, want %q", command, got, want)
			}
		}
	}
	if got := strings.TrimSpace(files.GitIn(t, filepath.Join(dir, "lib"), "tag")); got != "" {
		t.Errorf("the submodule has the tags %q", got)
	}
	a := all["build"]
	if got := fmt.Sprint(a.Argv, a.Env, a.Anew); got != "[/work/tool -o out/app] [{CC own} {GAVEL_GIT_DESCRIBE v1} {PATH /opt/bin} {SOURCE_DATE_EPOCH 1700000001}] true" {
		t.Errorf("the action has %s", got)
	}
}

func TestIgnoreFileInACodePageIsReadOnlyForStoredReleases(t *testing.T) {
	dir := project(t)
	commit(t, dir, "v2", map[string]string{".gavelignore": "geh\xe9im\n", "gehéim": "secret", "gavel.toml": oneJob("")})
	c := must(Open(t.Context(), dir, "v2"))
	defer c.Close()
	j := must(c.Prepare(t.Context(), c.All[0], nil))
	if !slices.Contains(j.LeftOut(), "gehéim") {
		t.Errorf("a stored release is checked without %q, want gehéim among them", j.LeftOut())
	}
	if err := j.CheckIgnoreFiles(); err == nil || !strings.Contains(err.Error(), `".gavelignore": line 1`) {
		t.Errorf("a new release gets %v", err)
	}
}

func TestWhatCannotBeReadIsNamed(t *testing.T) {
	dir := project(t)
	for tag, want := range map[string]string{"v0": "has no gavel.toml", "v1~0": "has no tag", "v9": "has no tag"} {
		if _, err := Open(t.Context(), dir, tag); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: want %q, got %v", tag, want, err)
		}
	}
	must(0, os.Remove(filepath.Join(dir, "large")))
	store := must(plaindir.Create(t.TempDir()))
	defer store.Close()
	if _, err := actions(t, dir, "v1")["build"].Upload(t.Context(), cas.InProcess{Store: store}); err == nil || !strings.Contains(err.Error(), "git lfs fetch") {
		t.Errorf("without the content of Git LFS: %v", err)
	}
	must(0, os.RemoveAll(filepath.Join(dir, "lib")))
	c := must(Open(t.Context(), dir, "v1"))
	defer c.Close()
	if _, err := c.Prepare(t.Context(), c.All[0], []byte(config)); err == nil || !strings.Contains(err.Error(), "git submodule update") {
		t.Errorf("without the submodule: %v", err)
	}
}

func TestPackagesComeFromTheFolderOnlyIfTheLockHasThem(t *testing.T) {
	proxy := must(packageregistry.NewGo(packageregistry.GoModule{Path: "example.org/lib", Version: "v1.0.0", Files: map[string]string{"lib.go": "package lib\n"}}))
	server := httptest.NewServer(proxy)
	defer server.Close()
	dir, copies := t.TempDir(), t.TempDir()
	commit(t, dir, "v1", map[string]string{
		"go.mod": "module app\n\ngo 1.20\n\nrequire example.org/lib v1.0.0\n", "go.sum": proxy.Sum,
		"gavel.toml": "[jobs.build]\ncommand = 'go build'\noutputs = ['app']\n" + releaseTable + "jobs = 'build'\n",
	})
	machine := func(goproxy string) {
		t.Setenv("XDG_CACHE_HOME", t.TempDir())
		t.Setenv("GOMODCACHE", t.TempDir())
		t.Setenv("GOPROXY", goproxy)
	}
	machine(server.URL)
	built := actions(t, dir, "v1", func(c *Commit) { c.Packages.Copies, c.Packages.Keep = copies, true })["build"]
	got := fmt.Sprint(built.WorkDir, " ", built.Dependencies[0].URL, " ", built.Env)
	if want := "src pkg:golang/example.org/lib@v1.0.0 [{GAVEL_GIT_DESCRIBE v1} {GONOPROXY none} {GOPROXY file:///build/deps/go} {GOSUMDB off} {GOTOOLCHAIN local} {SOURCE_DATE_EPOCH 1700000001}]"; got != want {
		t.Errorf("version 1 has changed: %s", got)
	}
	if listed := must(filepath.Glob(filepath.Join(unpack(t, built), "deps/go/example.org/lib/@v/v1.0.0.*"))); len(listed) != 3 {
		t.Errorf("the build gets %q", listed)
	}
	machine("off")
	if offline := actions(t, dir, "v1", func(c *Commit) { c.Packages.Copies = copies })["build"]; offline.Digest != built.Digest {
		t.Error("the copies give another action")
	}
	machine("off")
	must(0, os.WriteFile(must(filepath.Glob(filepath.Join(copies, "gomod-*")))[0], []byte("module evil\n"), 0o644))
	c := must(Open(t.Context(), dir, "v1"))
	defer c.Close()
	c.Packages.Copies = copies
	_, err := c.Prepare(t.Context(), c.All[0], nil)
	if err == nil || !strings.Contains(err.Error(), "example.org/lib") || strings.Contains(err.Error(), "submitted") {
		t.Errorf("with a changed copy: %v", err)
	}
}

// crate is lib 1.0.0, which has only its Cargo.toml.
const crate = "H4sIAAAAAAACA+3SsQ6CMBDG8c59ioZdLIo4OfkYhKGYSohASSnGxxdYTBx0MRqT/2+5u+9uvKYuV0msY70+Gl+5OLi2ER+mJ1maLnXyXLXebx/9nCebLN0JpcUXjEMwXinhnQuv7t7t/1Tem9PFVLaQnWmtOqioqctIXq0fatfN8/IdkczP1oTR26GQtynOCykAAAAAAAAAAAAAAAAAAL9zBypLPwcAKAAA"

// Gavel writes an index and settings beside the crates, and those belong to the version too.
func TestEachVersionGivesItsVectorForCargo(t *testing.T) {
	dir, copies, content := t.TempDir(), t.TempDir(), must(base64.StdEncoding.DecodeString(crate))
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("CARGO_HOME", t.TempDir())
	sum := cas.Of(content).Hash
	files.Write(t, copies, map[string]string{"sha256-" + sum: string(content)})
	commit(t, dir, "v1", map[string]string{
		"Cargo.lock": "version = 3\n[[package]]\nname = 'lib'\nversion = '1.0.0'\nsource = 'registry+https://github.com/rust-lang/crates.io-index'\nchecksum = '" + sum + "'\n",
		"gavel.toml": "[jobs.build]\ncommand = 'cargo build'\noutputs = ['target/app']\n" + releaseTable + "jobs = 'build'\n",
	})
	all := actions(t, dir, "v1", func(c *Commit) { c.Packages.Copies = copies })
	if got := digests(all); got != "build e6abf80dfda1f1ccf96ff928cce94db2892c9e36f9cfc6596cb435ea4e0f5691\n" || len(all["build"].Dependencies) != 1 {
		t.Errorf("got %s with %v", got, all["build"].Dependencies)
	}
	givesVersion2(t, dir, copies, version2Cargo)
}

// The registry has another port in each run, and no action may depend on that.
func TestEachVersionGivesItsVectorsForNPMPythonAndMeson(t *testing.T) {
	const wheel = "pad-1.0-py3-none-any.whl"
	dir, copies, content := t.TempDir(), t.TempDir(), must(base64.StdEncoding.DecodeString(crate))
	sum := cas.Of(content).Hash
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path == "/simple/pad/" {
			fmt.Fprintf(w, `<a href="/%s#sha256=%s">`, wheel, sum)
		} else {
			w.Write(content)
		}
	}))
	defer server.Close()
	for name, value := range map[string]string{
		"XDG_CACHE_HOME": t.TempDir(), "HOME": t.TempDir(), "npm_config_registry": server.URL, "npm_config_userconfig": os.DevNull,
		"PIP_INDEX_URL": server.URL + "/simple", "PIP_CONFIG_FILE": os.DevNull, "PIP_EXTRA_INDEX_URL": "", "PIP_FIND_LINKS": "",
	} {
		t.Setenv(name, value)
	}
	files.Write(t, copies, map[string]string{"sha256-" + sum: string(content)})
	fill := strings.NewReplacer("WHEEL", wheel, "HASH", sum, "SRI", packageregistry.NPMIntegrity(content)).Replace
	project, jobs := map[string]string{}, ""
	for _, c := range [][3]string{
		{"meson", "subprojects/pad.wrap", "[wrap-file]\nsource_url = file:///none/pad.tgz\nsource_filename = pad.tgz\nsource_hash = HASH\n"},
		{"npm", "package-lock.json", `{"lockfileVersion": 3, "packages": {"": {}, "node_modules/pad": {"version": "1.0.0", "integrity": "SRI"}}}`},
		{"pip", "requirements.txt", "pad==1.0 --hash=sha256:HASH\n"},
		{"pnpm", "pnpm-lock.yaml", "lockfileVersion: '9.0'\npackages:\n  pad@1.0.0:\n    resolution: {integrity: SRI}\nsnapshots:\n  pad@1.0.0: {}\n"},
		{"poetry", "poetry.lock", "[[package]]\nname = 'pad'\nversion = '1.0'\nfiles = [{file = 'WHEEL', hash = 'sha256:HASH'}]\n[metadata]\nlock-version = '2.0'\n"},
	} {
		project[c[0]+"/"+c[1]] = fill(c[2])
		jobs += fmt.Sprintf("[jobs.%s]\ndir = '%[1]s'\nlock = '%s'\ncommand = 'make'\noutputs = ['app']\n", c[0], c[1])
	}
	project["gavel.toml"] = jobs + releaseTable + "jobs = ['meson', 'npm', 'pip', 'pnpm', 'poetry']\n"
	commit(t, dir, "v1", project)
	all := actions(t, dir, "v1", func(c *Commit) { c.Packages.Copies = copies })
	for name, a := range all {
		if len(a.Dependencies) != 1 {
			t.Errorf("%s has the packages %v", name, a.Dependencies)
		}
	}
	if got := digests(all); got != version1Packages {
		t.Errorf("got\n%s", got)
	}
	givesVersion2(t, dir, copies, version2Packages)
}

const version1Packages = `meson 34f245ea82ef002b2d2bb99c09f0dc7914ce00ed209ba48f84b7628f8b26f13b
npm 5b6bb5effdd7bd67caa9c7442d758fb24f09c987288782f7f70cf4cb987ba117
pip a53e5913c2e5d99ab5c60153d00152658d6dd3ad4099fac08748d80a9f30edb2
pnpm 13b9ab4617e150904880a0799244e690c4d03a84b964a1cd67beb1a305d28750
poetry 1aa8fa5845ee27eaf75f4a0d5c986327c22cfea4d918f1e71e1bb13ec9c63732
`
