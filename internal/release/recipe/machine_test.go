//go:build linux

package recipe

import (
	"archive/tar"
	"crypto/sha512"
	"fmt"
	"io"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/cas"
	"gavel/internal/base/hostos"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/packageregistry"
)

// version2Architectures has the actions of recipe 2 by the image's architecture. The digests come from the release 1997cb3f, and never change.
var version2Architectures = map[string]string{
	"": `j0 d7bd8177daef467ca3c6e38624028383e8544b9172f99467ec526387ee2978f9
j1 f1400a896d98a3c8a22a95c0637cb34f45ced53689969a72024065e34c49fb2d
j2 41b9c9be56d993889d748fc8e48ca895d1ef24f5d9cd8baae7de31c2867fffe6
j3 c4e4c2d152886f4dd6d76ae6f096738a7da4485ab181d79f8b5ca33132d6cae8
j4 b39059bca6a01f2610fc508407e193b50c6738130c805de099ee9532ab2be2a7
j5 bf2557299f67d777131568735b8eeb1222457d15c09b1171e0b52e08172e58ab
`,
	"amd64": `j0 0a6ee9d4204b6fbcd301a4f3ec304d49a86ac9c6439dd9e69601ce84b10af28e
j1 2ac3837ddf5323a37d8b49e2e28dc60d2306730846297cd4d5032a6870f7641f
j2 2a90ed3e2ff6bd25e122bb214457df8f217e6fba417dcadedb7d9e0399fe7a7a
j3 0809c0adbaffb6eafb3d1d2ce40060c490f04ce17bf9660184085e97b0ff8739
j4 a07e90b40a960937b179b3a3e08345a331213c566321ec46762b7d0191fd4e7d
j5 4e7c2dfa7dad9bb03e9768f5380430d0cb3aaba6d154c96c3f3b5c87f1c73541
`,
	"arm64": `j0 559bf94a84671df5c18401bdeef1b61f7e336906b59edc15ce921ace8d2d4b24
j1 c3dd85176a8b112747f8585278a1b11c480a2944f5bdb15ce4677a235c608f30
j2 dcd24853941a96885f3aa312ce75d2e99616d8d7dd02cd6814c8fab5f36269a7
j3 901ea94a9a617d699ae6223193c5b9134b61c0cf03050f0807c2c7ce81b1080a
j4 398ec6763a98ac8d66d2a4ed34b75c4a2c46a6db9784abb780df0d4d476a83e2
j5 d9037295adf151c4cccc284d44bdb2e4f1240004303ba74360fd60a9a9358850
`,
}

// An honest release was NOT verified on another processor than the builder's.
func TestTheImageChoosesTheArchitectureOfPackages(t *testing.T) {
	copies, index := t.TempDir(), t.TempDir()
	for name, value := range map[string]string{
		"XDG_CACHE_HOME": t.TempDir(), "HOME": t.TempDir(), "npm_config_userconfig": os.DevNull, "PIP_CONFIG_FILE": os.DevNull,
		"PIP_NO_INDEX": "1", "PIP_FIND_LINKS": index,
	} {
		t.Setenv(name, value)
	}
	project := map[string]string{
		"package-lock.json": `{"lockfileVersion": 3, "packages": {"": {}`, "pnpm-lock.yaml": "lockfileVersion: '6.0'\npackages:\n",
		"uv.lock": "version = 1\n", "poetry.lock": "[metadata]\nlock-version = '2.1'\n",
	}
	spellings := map[string][2]string{"amd64": {"x64", "x86_64"}, "arm64": {"arm64", "aarch64"}}
	for _, arch := range []string{"amd64", "arm64"} {
		names := spellings[arch]
		// Each Python package has a marker, and its only wheel is for one architecture.
		wheel := "for" + arch + "-1.0-py3-none-manylinux2014_" + names[1] + ".whl"
		files.Write(t, copies, map[string]string{fmt.Sprintf("sha512-%x", sha512.Sum512([]byte(arch))): arch, "sha256-" + cas.Of([]byte(arch)).Hash: arch})
		files.Write(t, index, map[string]string{wheel: arch})
		fill := strings.NewReplacer("NAME", "for"+arch, "CPU", names[0], "MARKER", `platform_machine == "`+names[1]+`"`, "WHEEL", wheel,
			"HASH", cas.Of([]byte(arch)).OCI().String(), "SRI", packageregistry.NPMIntegrity([]byte(arch))).Replace
		project["package-lock.json"] += fill(`, "node_modules/NAME": {"version": "1.0.0", "integrity": "SRI", "optional": true, "cpu": ["CPU"]}`)
		project["pnpm-lock.yaml"] += fill("  /NAME@1.0.0:\n    resolution: {integrity: SRI}\n    cpu: [CPU]\n    optional: true\n")
		project["requirements.txt"] += fill("NAME==1.0 ; MARKER --hash=HASH\n")
		project["uv.lock"] += fill("[[package]]\nname = 'NAME'\nversion = '1.0'\nresolution-markers = ['MARKER']\nsource = { registry = 'https://registry.invalid' }\nwheels = [{ url = 'https://registry.invalid/WHEEL', hash = 'HASH' }]\n")
		project["poetry.lock"] += fill("[[package]]\nname = 'NAME'\nversion = '1.0'\nmarkers = 'MARKER'\nfiles = [{file = 'WHEEL', hash = 'HASH'}]\n")
	}
	project["package-lock.json"] += "}}"
	lines := []string{"lock = 'package-lock.json'", "lock = 'pnpm-lock.yaml'", "lock = 'requirements.txt'", "lock = 'uv.lock'", "lock = 'poetry.lock'", "env = { GOTOOLCHAIN = 'go1.99.1' }"}
	serveToolchains(t, "amd64", "arm64")
	for image, want := range map[string]string{"amd64": "amd64", "arm64": "arm64", "": "amd64"} {
		var config []byte
		jobs := ""
		if image != "" {
			config = fmt.Appendf(nil, `{"architecture":%q,"os":"linux"}`, image)
			jobs = fmt.Sprintf("[defaults]\nimage = %q\n", cas.Of(config).OCI())
		}
		for i, line := range lines {
			jobs += fmt.Sprintf("[jobs.j%d]\ncommand = 'make'\noutputs = ['app%[1]d']\n%s\n", i, line)
		}
		project["gavel.toml"] = jobs + releaseTable + "jobs = ['j0', 'j1', 'j2', 'j3', 'j4', 'j5']\n"
		dir := t.TempDir()
		commit(t, dir, "v"+image, project)
		c := must(Open(t.Context(), dir, "v"+image))
		defer c.Close()
		c.Packages.Copies = copies
		for version, want := range map[uint8]string{1: hostos.WorkerArch(), 2: want} {
			must(0, c.Use(version))
			all := map[string]*Action{}
			for i, j := range c.All {
				all[j.Name] = must(must(c.Prepare(t.Context(), j, config)).Action(nil))
				got := all[j.Name].Dependencies
				if len(got) != 1 || !strings.Contains(got[0].URL, want) {
					t.Errorf("recipe %d, image %q, %s: got %v, want a package for %s", version, image, lines[i], got, want)
				}
			}
			if got := digests(all); version == 2 && got != version2Architectures[image] {
				t.Errorf("for the image %q, recipe 2 gives\n%s", image, got)
			}
		}
	}
}

// serveToolchains sets up a proxy with go1.99.1. It is a directory, so the go command asks no checksum database.
func serveToolchains(t *testing.T, architectures ...string) {
	dir := t.TempDir()
	for _, arch := range architectures {
		version := "v0.0.1-go1.99.1.linux-" + arch
		proxy := must(packageregistry.NewGo(packageregistry.GoModule{Path: "golang.org/toolchain", Version: version, Files: map[string]string{"bin/go": arch}}))
		for _, kind := range []string{".zip", ".mod", ".info"} {
			name, answer := "golang.org/toolchain/@v/"+version+kind, httptest.NewRecorder()
			proxy.ServeHTTP(answer, httptest.NewRequest(http.MethodGet, "/"+name, nil))
			files.Write(t, dir, map[string]string{name: answer.Body.String()})
		}
	}
	cache := t.TempDir()
	t.Cleanup(func() { // the go command makes it read-only
		_ = filepath.WalkDir(cache, func(at string, _ os.DirEntry, _ error) error { return os.Chmod(at, 0o700) })
	})
	for name, value := range map[string]string{"GOPROXY": "file://" + dir, "GOSUMDB": "off", "GOENV": "off", "GOMODCACHE": cache} {
		t.Setenv(name, value)
	}
}

// The digest comes from the release 1997cb3f, and never changes.
const version2Git = "build 4010ea3c34ca8a078ab1ed596dcbcb2260aee7a95897d4ad67b2dd203423d5f0\n"

// The action had the output of the reader's git pack-objects and git archive.
func TestAGitPackageHasOneForm(t *testing.T) {
	lib, dir, long := t.TempDir(), t.TempDir(), strings.Repeat("ä/", 60)+"name"
	content := map[string]string{
		"package.json": "{}", "empty": "", long: "long", "blocks": strings.Repeat("0123456789", 20_000), "same": "{}",
		".gitattributes": "same export-ignore\nversion export-subst\n", "version": "$Format:%h$",
	}
	must(0, os.Symlink(long, filepath.Join(lib, "link")))
	must(0, os.WriteFile(filepath.Join(lib, "run"), []byte("true"), 0o755))
	commit(t, lib, "v1", content)
	id := files.GitIn(t, lib, "rev-parse", "HEAD")
	commit(t, dir, "v1", map[string]string{
		"gavel.toml":        oneJob("lock = 'package-lock.json'"),
		"package-lock.json": `{"lockfileVersion": 3, "packages": {"node_modules/b": {"resolved": "git+https://github.com/a/b.git#` + id + `"}}}`,
	})
	for name, value := range map[string]string{
		"XDG_CACHE_HOME": t.TempDir(), "HOME": t.TempDir(), "npm_config_userconfig": os.DevNull,
		"GIT_ALLOW_PROTOCOL": "file", "GIT_CONFIG_COUNT": "1", "GIT_CONFIG_KEY_0": "url.file://" + lib + ".insteadOf", "GIT_CONFIG_VALUE_0": "https://github.com/a/b.git",
	} {
		t.Setenv(name, value)
	}
	old := digests(actions(t, dir, "v1"))
	all := actions(t, dir, "v1", version2)
	if got := digests(all); got != version2Git {
		t.Errorf("recipe 2 gives %s", got)
	}
	if digests(actions(t, dir, "v1")) != old {
		t.Error("recipe 1 takes the files of recipe 2 from the cache")
	}
	build := unpack(t, all["build"])
	files.GitIn(t, must(filepath.Glob(build + "/deps/git/*.git"))[0], "--git-dir=.", "fsck", "--full", "--strict")

	want, got := map[string]string{"package/link": "777 " + long, "package/run": "755 true"}, map[string]string{}
	for name, text := range content {
		want["package/"+name] = "644 " + text
	}
	file := must(os.Open(must(filepath.Glob(build + "/deps/npm/_cacache/content-v2/sha256/*/*/*"))[0]))
	defer file.Close()
	for in := tar.NewReader(file); ; {
		h, err := in.Next()
		if err == io.EOF {
			break
		}
		must(0, err)
		got[h.Name] = fmt.Sprintf("%o %s%s", h.Mode, h.Linkname, must(io.ReadAll(in)))
	}
	if !maps.Equal(got, want) {
		t.Errorf("the archive has\n%.60q, want\n%.60q", got, want)
	}
}
