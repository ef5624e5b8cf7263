package e2e

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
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

type texts = map[string]string

// manager is a project of one package manager. In its texts, WEB is the registry's URL and HOST its host.
type manager struct {
	name     string
	program  string                                 // if it is not the name
	registry func(*testing.T) (http.Handler, texts) // also returns files of the project
	tls      bool
	home     texts  // the user's files
	env      string // the user's variables
	lock     string // writes the lock file
	everyday string // prints the program's version first, and at last "hello world" from the dependencies
}

// private refuses requests without the user's credentials.
func private(authorization string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != authorization {
			w.Header().Set("WWW-Authenticate", "Basic")
			http.Error(w, "log in first", http.StatusUnauthorized)
			return
		}
		next.ServeHTTP(w, r)
	})
}

const adaSecret = "Basic YWRhOnNlY3JldA==" // ada:secret

// likeGitLab has its documents below /group, and its files elsewhere.
func likeGitLab(t *testing.T) (http.Handler, texts) {
	packages := must(packageregistry.NewNPM(
		packageregistry.NPMPackage{Name: "@kit/greet", Version: "1.0.0", Files: texts{"index.js": "console.log('hello', require('@kit/world'))", "package.json": `{"dependencies":{"@kit/world":"^2.0.0"}}`}},
		packageregistry.NPMPackage{Name: "@kit/world", Version: "2.1.0", Files: texts{"index.js": "module.exports = 'world'"}},
	))(t)
	paths := http.NewServeMux()
	paths.Handle("/group/", http.StripPrefix("/group", packages))
	paths.Handle("/", packages)
	return private("Bearer secret", paths), texts{
		"package.json": `{"name":"app","version":"1.0.0","private":true,"dependencies":{"@kit/greet":"^1.0.0"},"scripts":{"test":"node test.js"}}`,
		"test.js":      "require('@kit/greet')",
	}
}

func pythonIndex(t *testing.T) (http.Handler, texts) {
	index := must(packageregistry.NewPyPI(
		packageregistry.PyPIProject{Name: "hello", Version: "1.0.0", Wheels: []string{"py3-none-any"}, Needs: []string{"world>=2"}},
		packageregistry.PyPIProject{Name: "world", Version: "2.1.0", Wheels: []string{"py3-none-any"}},
	))(t)
	return private(adaSecret, index), texts{
		"requirements.txt": index.Locked("hello", "1.0.0") + index.Locked("world", "2.1.0"),
		"test.py":          "import hello, world\nprint(hello.__name__, world.__name__)\n",
		"pyproject.toml": "[tool.poetry]\nname = 'a'\nversion = '1'\ndescription = ''\nauthors = []\n[tool.poetry.dependencies]\npython = '^3.9'\nhello = '1.0.0'\n" +
			"[[tool.poetry.source]]\nname = 'my-own'\nurl = 'WEB/simple'\n",
	}
}

var managers = []manager{
	{
		name: "go", tls: true, env: "GOPROXY=WEB GOSUMDB=off GOTOOLCHAIN=local GOFLAGS=-modcacherw", home: texts{".netrc": "machine HOST login ada password secret"},
		// Only the tests of greet import assert, and the module graph is pruned at leaf: go.sum has no line for it.
		registry: func(t *testing.T) (http.Handler, texts) {
			module := func(name, requires, code, test string) packageregistry.GoModule {
				return packageregistry.GoModule{Path: "example.org/" + name, Version: "v1.0.0", Files: texts{
					"go.mod": "module example.org/" + name + "\ngo 1.21\n" + requires, "a.go": "package " + name + "\n" + code, "a_test.go": "package " + name + "\n" + test,
				}}
			}
			return private(adaSecret, must(packageregistry.NewGo(
				module("greet", "require (\nexample.org/assert v1.0.0\nexample.org/leaf v1.0.0\n)\n", `const Text = "hello world"`, `import _ "example.org/assert"`),
				module("assert", "", "", ""), module("leaf", "", "", ""),
			))(t)), texts{
				"go.mod":  "module example.org/app\n\ngo 1.23\n\nrequire example.org/greet v1.0.0\n",
				"main.go": "package main\n\nimport \"example.org/greet\"\n\nfunc main() { println(greet.Text) }\n",
			}
		},
		lock: "go mod tidy; if grep leaf go.sum; then exit 1; fi",
		everyday: `go version; export CGO_ENABLED=0; go mod download; go mod verify; go mod tidy -diff; go list -m all; go mod graph; go mod why -m example.org/assert
			go vet ./...; go test -vet=off $(go list all | grep example.org) >tested; cut -f1,2 tested; go run . 2>&1`,
	},
	{
		name: "npm", registry: likeGitLab, home: texts{".npmrc": "registry=WEB/none/\n@kit:registry=WEB/group/\n//HOST/group/:_authToken=secret\nallow-remote=all\naudit=false\nupdate-notifier=false\n"},
		lock:     "npm install --package-lock-only",
		everyday: `npm --version; npm ci >&2; npm ls --all >listed; sed 1d listed; npm explain @kit/world; npm install >&2; cat package-lock.json; npm test`,
	},
	{
		name: "yarn", program: "yarnpkg", registry: likeGitLab, env: "YARN_DISABLE_SELF_UPDATE_CHECK=true", home: texts{".npmrc": "@kit:registry=WEB/\n//HOST/:_authToken=secret\n"},
		lock:     "yarnpkg install --modules-folder $HOME/modules",
		everyday: `yarnpkg --version; yarnpkg install --frozen-lockfile >&2; yarnpkg -s list; yarnpkg -s check --integrity; yarnpkg -s check --verify-tree; cat yarn.lock; yarnpkg -s test`,
	},
	{
		// Cargo before 1.68 has sparse registries only as an unstable feature, and sends them no token.
		name: "cargo", env: "RUSTC_BOOTSTRAP=1 CARGO_UNSTABLE_SPARSE_REGISTRY=true", home: texts{".cargo/config.toml": packageregistry.CargoConfig("WEB")},
		registry: func(t *testing.T) (http.Handler, texts) {
			return must(packageregistry.NewCargo(
				packageregistry.CargoCrate{Name: "greet", Version: "1.0.0", Files: texts{"src/lib.rs": `pub fn greet() { println!("hello {}", world::NAME) }`}, Dependencies: []packageregistry.CargoDependency{{Name: "world", Version: "2"}}},
				packageregistry.CargoCrate{Name: "world", Version: "2.1.0", Files: texts{"src/lib.rs": `pub const NAME: &str = "world";`}},
			))(t), texts{
				"Cargo.toml":  "[package]\nname = 'app'\nversion = '0.1.0'\nedition = '2021'\n[dependencies]\ngreet = '1'\n",
				"src/main.rs": "fn main() { greet::greet() }\n#[test]\nfn runs() { main() }\n",
			}
		},
		lock: "cargo generate-lockfile",
		everyday: `cargo --version; cargo fetch --locked; cargo tree >listed; sed 1d listed; cargo metadata --format-version 1 >listed; grep -o '"source":"[^"]*"' listed
			cargo check --locked; cargo test >tested; grep '^test runs' tested; cat Cargo.lock; cargo run`,
	},
	{
		name: "pip", program: "pip3", registry: pythonIndex, env: "PIP_INDEX_URL=http://ada:secret@HOST/simple PIP_DISABLE_PIP_VERSION_CHECK=1",
		everyday: `pip --version | cut -d' ' -f1,2; python3 -m venv --without-pip env; p="pip --python env/bin/python"
			$p install --require-hashes -r requirements.txt >&2; $p list; $p freeze; $p check; env/bin/python test.py`,
	},
	{
		name: "poetry", registry: pythonIndex, env: "POETRY_HTTP_BASIC_MY_OWN_USERNAME=ada POETRY_HTTP_BASIC_MY_OWN_PASSWORD=secret PYTHON_KEYRING_BACKEND=keyring.backends.null.Keyring",
		lock:     `if poetry --version | grep -q ' 1\.'; then echo 'default = true' >>pyproject.toml; fi; poetry lock`, // else Poetry 1 also asks PyPI
		everyday: `poetry --version; poetry install --no-root >&2; poetry check; poetry show; poetry show --tree; poetry run python test.py`,
	},
	{
		name: "meson",
		registry: func(t *testing.T) (http.Handler, texts) {
			archives := must(packageregistry.NewNPM(packageregistry.NPMPackage{Name: "greet", Version: "1.0.0", Files: texts{
				"greet.h": `#define TEXT "hello world"`, "meson.build": "project('greet', version: '1.0.0')\ngreet = declare_dependency(include_directories: '.')\n",
			}}))(t)
			return archives, texts{
				"meson.build": "project('app', 'c')\ntest('runs', executable('app', 'app.c', dependencies: subproject('greet').get_variable('greet')))\n",
				"app.c":       "#include <stdio.h>\n#include <greet.h>\nint main(void) { return puts(TEXT) < 0; }\n",
				"subprojects/greet.wrap": fmt.Sprintf("[wrap-file]\ndirectory = package\nsource_url = WEB/greet/-/greet-1.0.0.tgz\nsource_filename = greet.tgz\nsource_hash = %x\n",
					sha256.Sum256(archives.Tarball("greet", "1.0.0"))),
			}
		},
		everyday: `meson --version; meson subprojects download >&2; meson setup b >&2; meson introspect --projectinfo b; meson compile -C b >&2; meson test -C b >&2; b/app`,
	},
}

// Each package manager that Debian has builds and tests a project on the farm, and its everyday commands print
// what they print outside. make real-managers runs this test with the programs of Debian sid.
func TestEverydayCommands(t *testing.T) {
	longtest.Long(t)
	t.Parallel()
	f := farmtest.New(t, "--private", "--coordinators", "1", "--workers", "2")
	for _, m := range managers {
		t.Run(m.name, func(t *testing.T) {
			machineneeds.Programs(t, cmp.Or(m.program, m.name))
			dir, env := m.prepare(t)
			sh := func(dir, script string) string {
				c, said := exec.CommandContext(t.Context(), "sh", "-ec", script), new(strings.Builder)
				c.Dir, c.Env, c.Stderr = dir, env(), said
				out, err := c.Output()
				if err != nil {
					t.Fatalf("outside the farm: %v: %s%s", err, out, said)
				}
				return string(out)
			}
			sh(dir, m.lock)
			copied := t.TempDir()
			if err := os.CopyFS(copied, os.DirFS(dir)); err != nil {
				t.Fatal(err)
			}
			want := sh(copied, m.everyday)
			if !strings.HasSuffix(want, "hello world\n") {
				t.Fatalf("outside the farm it prints %s", want)
			}

			c, said := farmtest.Play(t.Context(), "submit", "--farm", f.Dir, "--json", "--validators", "1", "--env", debianModules, "--output", "out", dir, "--", "sh", "-ec", "exec >out; "+m.everyday), new(strings.Builder)
			c.Env, c.Stderr = append(env(), farmtest.PlayVariable+"=1"), said
			out, err := c.Output()
			var r client.Report
			if json.Unmarshal(out, &r) != nil || err != nil {
				if r.Build != "" {
					said.WriteString(f.Cli(client.ExitDone, "logs", r.Build))
				}
				t.Fatalf("%v: %s%s", err, out, said)
			}
			got := filepath.Join(t.TempDir(), "got")
			f.Cli(client.ExitDone, "download", r.Build, "-o", got)
			if got := string(read(t, filepath.Join(got, "out"))); got != want {
				t.Errorf("on the farm it prints\n%s\nand outside\n%s", got, want)
			}
			version, _, _ := strings.Cut(want, "\n")
			t.Log("ran", version)
		})
	}
}

// prepare serves the registry and writes the project. Each call of env returns the variables of a user with empty caches.
func (m manager) prepare(t *testing.T) (dir string, env func() []string) {
	handler, project := m.registry(t)
	server, certificate := httptest.NewUnstartedServer(handler), ""
	if m.tls {
		server.StartTLS()
		certificate = string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}))
	} else {
		server.Start()
	}
	t.Cleanup(server.Close)
	fill := strings.NewReplacer("WEB", server.URL, "HOST", server.Listener.Addr().String()).Replace
	written := func(all texts) string {
		dir := t.TempDir()
		for name, text := range all {
			files.Write(t, dir, texts{name: fill(text)})
		}
		return dir
	}
	return written(project), func() []string {
		home := written(m.home)
		// With telemetry on, go starts a process that may still write into home after the test.
		files.Write(t, home, texts{"ca.pem": certificate, ".config/go/telemetry/mode": "off"})
		return append(strings.Fields(fill(m.env)), "PATH=/usr/local/go/bin:/usr/bin:/bin", "LANG=C.UTF-8", "HOME="+home, "YARN_CACHE_FOLDER="+home+"/yarn", "SSL_CERT_FILE="+home+"/ca.pem", debianModules)
	}
}
