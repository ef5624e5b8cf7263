//go:build linux

package recipe

import (
	"crypto/sha512"
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	"gavel/cas"
	"gavel/internal/project/jobfile"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/packageregistry"
)

// module is the archive of example.org/lib v1.0.0. Its bytes are in the action, so no test may pack it again.
const module = "UEsDBAoAAAAAAC00nl2sSxA3FwAAABcAAAAdABwAZXhhbXBsZS5vcmcvbGliQHYxLjAuMC9nby5tb2RVVAkAA7alNGu2pTRrdXgLAAEEAAAAAAQAAAAAbW9kdWxlIGV4YW1wbGUub3JnL2xpYgpQSwMECgAAAAAALTSeXeWVY2AMAAAADAAAAB0AHABleGFtcGxlLm9yZy9saWJAdjEuMC4wL2xpYi5nb1VUCQADtqU0a7alNGt1eAsAAQQAAAAABAAAAABwYWNrYWdlIGxpYgpQSwECHgMKAAAAAAAtNJ5drEsQNxcAAAAXAAAAHQAYAAAAAAABAAAApIEAAAAAZXhhbXBsZS5vcmcvbGliQHYxLjAuMC9nby5tb2RVVAUAA7alNGt1eAsAAQQAAAAABAAAAABQSwECHgMKAAAAAAAtNJ5d5ZVjYAwAAAAMAAAAHQAYAAAAAAABAAAApIFuAAAAZXhhbXBsZS5vcmcvbGliQHYxLjAuMC9saWIuZ29VVAUAA7alNGt1eAsAAQQAAAAABAAAAABQSwUGAAAAAAIAAgDGAAAA0QAAAAAA"

// The digests come from the release 0b7fcf57, and never change.
const version1More = `cross/darwin/arm64 76df4240a6f75abc3120afe02741b778dea450c028afb9b81a338d05b3f70c3e
cross/linux/386 a90895e28e24f1efc3c7876fc5564e847860932d9feb19671d1afe61c2de9d2f
cross/linux/arm64 c6c7f0c5585e7d33015389e25bde1af19a0d8a0406d6f2f18e621d6486a18428
go 0bcf4679c7fbcfb36ee967656f5130cddf252027fd4f71e8aa2fff81df5e2879
uv f0a03599b3c847e7f1568ff7d9474df4293d500d76b4700b2b377c8fc252d69a
yarn 60ce4a61ca0860546c4de9f26a96f2d328450b73e48288e3b8a16ecb4d3894e6
`

// These vectors have the remaining kinds of packages, and the fields of a gavel.toml that the others lack.
func TestEachVersionGivesItsVectorsForGoYarnUVAndAllFields(t *testing.T) {
	dir, copies, content := t.TempDir(), t.TempDir(), must(base64.StdEncoding.DecodeString(crate))
	for _, name := range []string{"HOME", "XDG_CACHE_HOME", "GOMODCACHE"} {
		t.Setenv(name, t.TempDir())
	}
	t.Setenv("GOPROXY", "off")
	sum := cas.Of(content).Hash
	files.Write(t, copies, map[string]string{
		"sha256-" + sum: string(content),
		fmt.Sprintf("sha512-%x", sha512.Sum512(content)):                         string(content),
		"gomod-b5970c507c4b2b70d8ae4c68f2fad58004e4c4d11c8bc3ceffc482ee509be81c": "module example.org/lib\n",
		"gozip-21e4d5d02de8a7f66d7439d211d88c4dade029e5dfcc1e1755782a9f504d274e": string(must(base64.StdEncoding.DecodeString(module))),
	})
	fill := strings.NewReplacer("WEB", "https://registry.invalid", "HASH", sum, "SRI", packageregistry.NPMIntegrity(content)).Replace
	commit(t, dir, "v1", map[string]string{
		"go/go.mod":      "module app\n\ngo 1.20\n\nrequire example.org/lib v1.0.0\n",
		"go/go.sum":      "example.org/lib v1.0.0 h1:IeTV0C3op/ZtdDnSEdiMTa3gKeXfzB4XVXgqn1BNJ04=\nexample.org/lib v1.0.0/go.mod h1:tZcMUHxLK3DYrkxo8vrVgATkxNEci8PO/8SC7lCb6Bw=\n",
		"go/Makefile":    "app:\n\t$(GO) build\n",
		"yarn/yarn.lock": fill("# yarn lockfile v1\n\npad@1:\n  version \"1.0.0\"\n  resolved \"WEB/pad/-/pad-1.0.0.tgz\"\n  integrity SRI\n"),
		"uv/uv.lock": fill("version = 1\nrequires-python = '==3.11.4'\n[[package]]\nname = 'a'\nsource = { virtual = '.' }\ndependencies = [{ name = 'pad' }]\n" +
			"[[package]]\nname = 'pad'\nversion = '1.0'\nsource = { registry = 'WEB/simple' }\nwheels = [{ url = 'WEB/pad-1.0-py3-none-any.whl', hash = 'sha256:HASH' }]\n"),
		jobfile.Aside: fill(`[defaults]
env = { A = "default", B = "default" }
timeout = "7m"
memory = "1GiB"
[jobs.go]
dir = "go"
command = "make"
outputs = ["app"]
[jobs.yarn]
dir = "yarn"
env = { NODE_OPTIONS = "--own" }
command = ["sh", "-c", "A=b yarn install"]
outputs = ["app"]
[jobs.uv]
dir = "uv"
command = "uv sync"
outputs = ["app"]
[jobs.cross]
matrix = { os = ["linux", "darwin"], arch = ["386", "arm64"] }
exclude = [{ os = "darwin", arch = "386" }]
needs = ["go"]
env = { B = "{matrix.os}" }
fetch = ["WEB/pad.tgz=sha256:HASH=third/pad.tgz"]
lock = []
command = "go build -o app-{matrix.os}-{matrix.arch}"
outputs = ["app-{matrix.os}-{matrix.arch}"]
memory = "3GiB"
cpus = 1.5
pids = 99
validators = 3
vary = ["clock"]
`) + releaseTable + "jobs = ['yarn', 'uv', 'cross']\n",
	})
	all := actions(t, dir, "v1", func(c *Commit) { c.Packages.Copies = copies })
	for name, a := range all {
		if len(a.Dependencies) != 1 {
			t.Errorf("%s has the packages %v", name, a.Dependencies)
		}
	}
	if got := digests(all); got != version1More {
		t.Errorf("got\n%s", got)
	}
	givesVersion2(t, dir, copies, version2More) // the cache has the module's zip now
}
