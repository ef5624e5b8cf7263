package e2e

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/packageregistry"
)

// debianModules lets Debian's Yarn run on a node that is not Debian's.
const debianModules = "NODE_PATH=/usr/share/nodejs"

// Yarn, Poetry and cargo write lock files, and install from them on a farm without a network. So does
// Meson from wraps. A commit that is gone stops the build before it is submitted.
func TestLockFilesOfMoreTools(t *testing.T) {
	longtest.Long(t)
	machineneeds.Programs(t, "yarnpkg", "poetry", "cargo", "meson")
	t.Parallel()
	f := farmtest.New(t, "--private", "--coordinators", "1", "--workers", "2")
	packages := must(packageregistry.NewNPM(packageregistry.NPMPackage{Name: "@kit/greet", Version: "1.0.0", Files: map[string]string{"index.js": "", "meson.build": "project('packed')"}}))(t)
	npm := httptest.NewServer(packages)
	defer npm.Close()
	pypi := httptest.NewServer(must(packageregistry.NewPyPI(packageregistry.PyPIProject{Name: "say.hello", Version: "2.1", Wheels: []string{"py3-none-any", "cp311-cp311-win_amd64"}}))(t))
	defer pypi.Close()

	repository := t.TempDir()
	files.Write(t, repository, map[string]string{
		"package.json": `{"name":"pinned","version":"1.0.0"}`, "index.js": "", "meson.build": "project('pinned')",
		"Cargo.toml": "[package]\nname = 'pinned'\nversion = '1.0.0'\n", "src/lib.rs": "",
	})
	for _, args := range []string{"init", "commit --allow-empty -m history", "add .", "commit -m files", "tag v1"} {
		files.GitIn(t, repository, strings.Fields(args)...)
	}
	dir := t.TempDir()
	fill := strings.NewReplacer("NPM", npm.URL, "PYPI", pypi.URL, "GIT", "file://"+repository, "COMMIT", strings.TrimSpace(files.GitIn(t, repository, "rev-parse", "HEAD")),
		"HASH", fmt.Sprintf("%x", sha256.Sum256(packages.Tarball("@kit/greet", "1.0.0")))).Replace
	files.Write(t, dir, map[string]string{
		"package.json": fill(`{"private":true,"dependencies":{"alias":"npm:@kit/greet@1","pinned":"git+GIT"}}`),
		"pyproject.toml": fill("[tool.poetry]\nname = 'a'\nversion = '1'\ndescription = ''\nauthors = []\n[tool.poetry.dependencies]\npython = '^3.9'\nsay-hello = '2.1'\n" +
			"[[tool.poetry.source]]\nname = 'own'\nurl = 'PYPI/simple'\ndefault = true\n"),
		"Cargo.toml": fill("[package]\nname = 'a'\nversion = '1.0.0'\n[dependencies]\npinned = { git = 'GIT', tag = 'v1' }\n"), "src/lib.rs": "extern crate pinned;",
		"meson.build":             "project('a')\nsubproject('packed')\nsubproject('pinned')\n",
		"subprojects/packed.wrap": fill("[wrap-file]\ndirectory = package\nsource_url = NPM/@kit/greet/-/greet-1.0.0.tgz\nsource_filename = a.tgz\nsource_hash = HASH\n"),
		"subprojects/pinned.wrap": fill("[wrap-git]\nurl = GIT\nrevision = COMMIT\n"),
	})
	lock := exec.CommandContext(t.Context(), "sh", "-ec", "yarnpkg install --modules-folder $HOME/modules; poetry lock; cargo generate-lockfile")
	lock.Dir, lock.Env = dir, []string{"PATH=/usr/bin:/bin", debianModules, "HOME=" + t.TempDir(), "YARN_CACHE_FOLDER=" + t.TempDir(), "YARN_REGISTRY=" + npm.URL, "npm_config_registry=" + npm.URL, "YARN_DISABLE_SELF_UPDATE_CHECK=true", "POETRY_VIRTUALENVS_CREATE=false"}
	if out, err := lock.CombinedOutput(); err != nil {
		t.Fatalf("writing the lock files: %v: %s", err, out)
	}

	submit := func(args ...string) (code int, r client.Report, said string) {
		c := farmtest.Play(t.Context(), append([]string{"submit", "--farm", f.Dir, "--json", "--validators", "1", "--output", "out", dir}, args...)...)
		var stderr strings.Builder
		c.Env, c.Stderr = with(map[string]string{"XDG_CACHE_HOME": t.TempDir(), "GIT_ALLOW_PROTOCOL": "file", farmtest.PlayVariable: "1"}), &stderr
		out, _ := c.Output()        // its status is returned
		_ = json.Unmarshal(out, &r) // a refusal has no report
		return c.ProcessState.ExitCode(), r, stderr.String()
	}
	code, r, said := submit("--env", debianModules, "--", "sh", "-ec", `yarnpkg install --frozen-lockfile; node -e 'require("alias"); require("pinned")'
		poetry install --no-root; poetry run python -c 'import say_hello'; cargo check --locked; meson setup b; echo built >out`)
	if code != client.ExitDone || r.Verdict != "agreed" {
		if r.Build != "" {
			said += f.Cli(client.ExitDone, "logs", r.Build)
		}
		t.Fatalf("exit status %d: %s", code, said)
	}
	got := filepath.Join(t.TempDir(), "got")
	f.Cli(client.ExitDone, "download", r.Build, "-o", got)
	urls := strings.Join(stated(t, f, r.Build, filepath.Join(got, "out")), " ")
	for _, want := range []string{"pkg:npm/%40kit/greet@1.0.0", "pkg:npm/pinned@1.0.0?commit=COMMIT", "pkg:pypi/say-hello@2.1", "pkg:cargo/pinned@1.0.0?commit=COMMIT", "pkg:generic/a.tgz", "pkg:generic/pinned?commit=COMMIT"} {
		if !strings.Contains(urls, fill(want)) {
			t.Errorf("the attestations name %s, want %s", urls, want)
		}
	}

	files.Write(t, dir, map[string]string{"subprojects/pinned.wrap": fill("[wrap-git]\nurl = GIT\nrevision = " + strings.Repeat("1", 40))})
	if code, _, said := submit("--lock", "subprojects", "--", "true"); code != client.ExitUsage || !strings.Contains(said, "no such commit") || !strings.Contains(said, "Nothing was submitted") {
		t.Errorf("a commit that is gone: exit status %d: %s", code, said)
	}
}
