//go:build linux

package recipe

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"golang.org/x/mod/sumdb/dirhash"

	"gavel/cas"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/packageregistry"
)

// The digests come from the release 1997cb3f, and never change.
const (
	version2Files = `build 691e19423d6a1fd366cf20f7ea54bdf66b33327bb781bb4673a53c0e4b87e197
part 9b0f027f9fa0419ec16a217e9c3deff2c81a1bb1a2667dfa95a9e36d861f5757
test d120893184174a25c8b2c697761f7ad99af21e5b05b4607ce7b2d5b7582d9175
`
	version2Cargo    = "build df644bb46c38567013112017e56a7467a099bade8f0aab0f6f4290f47de008b4\n"
	version2Packages = `meson d7e2e1bdc45f94e5cd368044e0c3d4e0f480bebf004293a326954f3808652a70
npm 373550005e30ddbd1489e214a0e8e1e72c220641d4f08321d51691386d67a5f2
pip 339d5de4980675b15c9ca92618bc8dc9a9716726635eab7c4d53a780f57e8e27
pnpm 396cdae5eb3c8525e12b166f21b768ba7fd2a77e47a630d0421eade2e06ffbaa
poetry 9971b6017fdf307d7642e4ebbbbec88a48f38dd15e1705d2838d669f68344bb4
`
	version2More = `cross/darwin/arm64 8724b8933b684609d182694b010f725bf473884a134960fa54fb8d95eef8d09f
cross/linux/386 316db2c98dc6778f2745fdcbd46bc0dc6d3d3286da24056e864cea50b5812b0d
cross/linux/arm64 0661dffc69b2303531160ad2e949b86520260920e10d4864f8f767d5aa592c4f
go 67bdc98c2d2dcf1151a0e62aa84fe594d5214b65ec1a13476801e649268c1c92
uv 5b750387de106480ba6868f2689cb13817d4d54a8b92c2a012c315e299eaf994
yarn 96967fd2e1e0e0a94a9cf56d9b6c39f425b1888f4af3d1d2d3a88d9503185a0e
`
	version2Repacked = "edd014b3d1533bbc08eb439a946e2990f16182d9e4cbf22fdc256c463d8ab27e"
	version2GoSum    = "a5afa562783dccc77d184af3b3e7b2f1b9f27d6c914db48420c59305964a029a"
)

func givesVersion2(t *testing.T, dir, copies, want string) {
	t.Helper()
	if got := digests(actions(t, dir, "v1", version2, func(c *Commit) { c.Packages.Copies = copies })); got != want {
		t.Errorf("recipe 2 gives\n%s", got)
	}
}

func pointerTo(content string) string {
	return fmt.Sprintf("version https://git-lfs.github.com/spec/v1\noid %s\nsize %d\n", cas.Of([]byte(content)).OCI(), len(content))
}

// oneJob is a gavel.toml whose job has the given further lines.
func oneJob(lines string) string {
	return "[jobs.build]\ncommand = 'make'\noutputs = ['app']\n" + lines + "\n" + releaseTable + "jobs = 'build'\n"
}

func TestVersion2GivesItsVectorsInEveryClone(t *testing.T) {
	dir := project(t)
	commit(t, dir, "v2", map[string]string{
		".gitattributes": "large filter=lfs\n", "large": pointerTo(large), "sub/text": pointerTo(large), "blocks": strings.Repeat("0123456789", 20_000), "empty": "",
	})
	if got := digests(actions(t, dir, "v2", version2)); got != version2Files {
		t.Fatalf("got\n%s", got)
	}
	commit(t, dir, "v3", map[string]string{".gitattributes": "* filter=lfs\n", ".git/info/attributes": "large -filter\n"})
	files.GitIn(t, dir, "gc", "-q")
	if got := digests(actions(t, dir, "v2", version2)); got != version2Files {
		t.Errorf("after the changes got\n%s", got)
	}
}

// A text that looked like a pointer gave a build bytes that no clone has. Git itself says which files have the attribute.
func TestLFSCountsByItsAttribute(t *testing.T) {
	dir := t.TempDir()
	content := map[string]string{
		"gavel.toml": oneJob("") + "[jobs.part]\ndir = 'sub'\ncommand = 'make'\n",
		".gitattributes": "\ufeff*.bin filter=lfs diff=lfs merge=lfs -text\r\n" + `# *.txt filter=lfs
[attr]large -filter
[attr]large filter=lfs
[attr]huge large
[attr]loop loop
plain.bin -filter
none.bin !filter
other.bin filter=other
set.bin filter
!again.bin -filter
*.big large
*.huge loop huge
small.big -large
valued.big large=yes
last.big large -filter
first.big -filter large
/top.dat filter=lfs
sub/deep/*.dat filter=lfs
assets filter=lfs
media/ filter=lfs
all/** filter=lfs
  with[[:space:]]space filter=lfs
"quoted \303\244 " filter=lfs
"#hash" filter=lfs
\!bang filter=lfs
wrong filter=lfs in/valid
long filter=lfs ` + strings.Repeat("x", 2048) + "\n",
		"sub/.gitattributes":  "[attr]own filter=lfs\n*.own own\nnested.bin -filter\n/here filter=lfs\nplain.bin large\n",
		"sub/deep/attributes": "*.bin -filter\n",
		".gavelignore":        ".gitattributes\n",
	}
	paths := []string{
		"a.bin", "a.txt", "plain.bin", "none.bin", "other.bin", "set.bin", "again.bin", "a.big", "a.huge", "small.big", "valued.big", "last.big", "first.big", "top.dat",
		"assets/a", "media/a", "all/a/b", "with space", "quoted ä ", "#hash", "!bang", "wrong", "long", "A.BIN",
		"sub/a.bin", "sub/top.dat", "sub/deep/a.dat", "sub/a.own", "sub/nested.bin", "sub/here", "sub/deep/here", "sub/plain.bin", "sub/deep/a.bin",
	}
	for _, p := range paths {
		content[p] = pointerTo(p)
	}
	must(0, os.MkdirAll(filepath.Join(dir, "sub/deep"), 0o755))
	must(0, os.Symlink("attributes", filepath.Join(dir, "sub/deep/.gitattributes")))
	content["gavel.toml"] = strings.Replace(content["gavel.toml"], "jobs = 'build'", "jobs = ['build', 'part']", 1)
	commit(t, dir, "v1", content)
	var want, wantBelow []string
	for _, p := range slices.Sorted(slices.Values(paths)) {
		if strings.HasSuffix(files.GitIn(t, dir, "check-attr", "filter", "--", p), ": filter: lfs") {
			want = append(want, p)
			if after, ok := strings.CutPrefix(p, "sub/"); ok {
				wantBelow = append(wantBelow, after)
			}
		}
	}
	if len(want) != 16 {
		t.Errorf("git gives the attribute to %d files: %q", len(want), want)
	}
	c := must(Open(t.Context(), dir, "v1"))
	defer c.Close()
	for i, want := range [][]string{want, wantBelow} {
		if got := slices.Sorted(slices.Values(must(c.Prepare(t.Context(), c.All[i], nil)).FromLFS())); !slices.Equal(got, want) {
			t.Errorf("job %s gets from Git LFS\n%q, want\n%q", c.All[i].Name, got, want)
		}
	}
}

func FuzzParseAttributes(f *testing.F) {
	f.Add("[attr]a a filter=lfs\n\"x\\303 \" a -b !c\n*.[[:alpha:]]** d=\n", "x.y")
	f.Fuzz(func(t *testing.T, text, name string) {
		if strings.Contains(name, "/") || name == "" {
			return
		}
		w := &walk{attributes: map[string]*attributeFile{".": parseAttributes(".", text)}}
		if has := must(w.hasLFSFilter(name)); has && !strings.Contains(text, "filter=lfs") {
			t.Errorf("%q has the attribute", name)
		}
	})
}

// archived runs git archive, and returns the files and links in it.
func archived(t *testing.T, dir string, args ...string) map[string]string {
	t.Helper()
	name, all := filepath.Join(t.TempDir(), "a.tar"), map[string]string{}
	files.GitIn(t, dir, append([]string{"archive", "-o", name}, args...)...)
	for in := tar.NewReader(bytes.NewReader(must(os.ReadFile(name)))); ; {
		h, err := in.Next()
		if err == io.EOF {
			return all
		}
		must(0, err)
		if h.Typeflag != tar.TypeXGlobalHeader {
			all[h.Name] = fmt.Sprintf("%o %d %s%s", h.Mode, h.ModTime.Unix(), h.Linkname, must(io.ReadAll(in)))
		}
	}
}

// git archive failed, because the build's .git had no file's content.
func TestGitArchiveGivesTheBuildsFiles(t *testing.T) {
	const secret = "what .gavelignore keeps back"
	dir, odd := project(t), "sub/o[d]d \"n*me\\\n"
	commit(t, dir, "v2", map[string]string{
		".gitattributes": "large filter=lfs\nold export-ignore\nversion export-subst\n", "version": "$Format:%H %ct$\n", "large": pointerTo(large), "same as link": "sub/in",
		".gavelignore": "docs/\n", "docs/deep/b": secret, "sub/.gavelignore": "o*\n!odd*\n", odd: secret + " too", "sub/odd \"name\\\n": "kept", "blocks": strings.Repeat("0123456789", 20_000),
	})
	files.GitIn(t, dir, "tag", "-fam", "annotated", "v2")
	want := archived(t, dir, "v2")
	for _, p := range []string{"docs/", "docs/a", "docs/deep/", "docs/deep/b", "outside", odd} {
		if _, has := want[p]; !has {
			t.Fatalf("the clone's archive lacks %q", p)
		}
		delete(want, p)
	}
	files.Write(t, dir, map[string]string{"large": large})
	all := actions(t, dir, "v2", version2)
	build := unpack(t, all["build"])
	for _, name := range []string{"HEAD", "v2"} {
		if got := archived(t, build, name); !maps.Equal(got, want) {
			t.Errorf("git archive %s gives\n%.60q, want\n%.60q", name, got, want)
		}
	}
	if got := files.GitIn(t, build, "describe", "--dirty") + files.GitIn(t, build, "status", "--porcelain"); got != "v2" {
		t.Errorf("git describe and git status say %q", got)
	}
	if got := archived(t, filepath.Join(build, "lib"), "HEAD"); len(got) != 1 || !strings.HasSuffix(got["lib.c"], "lib\n") {
		t.Errorf("the submodule's archive has %q", got)
	}
	part := archived(t, unpack(t, all["part"]), "--prefix=sub/", "v2")
	maps.DeleteFunc(want, func(p, _ string) bool { return !strings.HasPrefix(p, "sub/") })
	if !maps.Equal(part, want) {
		t.Errorf("a job with dir gets %q, want %q", part, want)
	}
	for _, open := range all["build"].open {
		in := must(open())
		if bytes.Contains(must(io.ReadAll(in)), []byte(secret)) {
			t.Error("the build gets content that .gavelignore names")
		}
		in.Close()
	}
}

// An honest release was NOT verified, because its reader's proxy packed a module differently.
func TestEachGoProxyGivesTheSameAction(t *testing.T) {
	const at, mod = "example.org/lib/@v/v1.0.0", "module example.org/lib\n"
	names, proxies := []string{"go.mod", "lib.go", "sub/ä.go"}, []string{t.TempDir(), t.TempDir()}
	for i, proxy := range proxies {
		var raw bytes.Buffer
		z := zip.NewWriter(&raw)
		for _, name := range names {
			h := &zip.FileHeader{Name: "example.org/lib@v1.0.0/" + name, Method: []uint16{zip.Deflate, zip.Store}[i], Comment: proxy}
			h.SetMode(os.FileMode(0o644 + i*0o111))
			must(io.WriteString(must(z.CreateHeader(h)), mod))
		}
		must(0, z.Close())
		files.Write(t, proxy, map[string]string{at + ".zip": raw.String(), at + ".mod": mod})
		slices.Reverse(names)
	}
	dir, sum := t.TempDir(), must(dirhash.HashZip(filepath.Join(proxies[0], at+".zip"), dirhash.Hash1))
	commit(t, dir, "v1", map[string]string{
		"go.mod": "module app\n\ngo 1.20\n\nrequire example.org/lib v1.0.0\n", "gavel.toml": oneJob("lock = 'go.sum'"),
		"go.sum": "example.org/lib v1.0.0 " + sum + "\nexample.org/lib v1.0.0/go.mod h1:tZcMUHxLK3DYrkxo8vrVgATkxNEci8PO/8SC7lCb6Bw=\n",
	})
	var built []cas.Digest
	for _, proxy := range proxies {
		t.Setenv("XDG_CACHE_HOME", t.TempDir())
		t.Setenv("GOMODCACHE", t.TempDir())
		t.Setenv("GOPROXY", "file://"+proxy)
		a := actions(t, dir, "v1", version2)["build"]
		built = append(built, a.Digest)
		if must(dirhash.HashZip(filepath.Join(unpack(t, a), "deps/go", at+".zip"), dirhash.Hash1)) != sum {
			t.Error("the build gets another module")
		}
		if old := actions(t, dir, "v1")["build"]; old.Dependencies[0].Digest.SHA256 != cas.Of(must(os.ReadFile(filepath.Join(proxy, at+".zip")))).Sum() {
			t.Error("with the same cache, recipe 1 does not get the proxy's bytes")
		}
	}
	if built[0] != built[1] {
		t.Error("the proxies give different actions")
	}
	if built[0].Hash != version2Repacked {
		t.Errorf("recipe 2 gives %s", built[0].Hash)
	}
}

// Recipe 2 takes each module whose hash go.sum has, also if go.mod does not select it.
func TestVersion2GivesItsVectorForAllOfGoSum(t *testing.T) {
	proxy := must(packageregistry.NewGo(
		packageregistry.GoModule{Path: "example.org/lib", Version: "v1.0.0", Files: map[string]string{"lib.go": "package lib\n"}},
		packageregistry.GoModule{Path: "example.org/lib", Version: "v1.1.0", Files: map[string]string{"lib.go": "package lib // newer\n"}},
		packageregistry.GoModule{Path: "example.org/Unused", Version: "v0.1.0", Files: map[string]string{"unused.go": "package unused\n"}},
	))
	server := httptest.NewServer(proxy)
	defer server.Close()
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("GOMODCACHE", t.TempDir())
	t.Setenv("GOPROXY", server.URL)
	dir := t.TempDir()
	commit(t, dir, "v1", map[string]string{
		"go.mod": "module app\n\ngo 1.20\n\nrequire example.org/lib v1.1.0\n", "go.sum": proxy.Sum, "gavel.toml": oneJob("lock = 'go.sum'"),
	})
	if a := actions(t, dir, "v1", version2)["build"]; a.Digest.Hash != version2GoSum || len(a.Dependencies) != 3 {
		t.Errorf("recipe 2 gives %s with %v", a.Digest.Hash, a.Dependencies)
	}
}
