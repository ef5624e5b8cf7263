package e2e

import (
	"bytes"
	"encoding/json"
	"maps"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/packageregistry"
)

// dependent is a project whose packages are on a registry of this test. word is in one of its
// packages, and comes out at the end.
type dependent struct {
	tool     string
	registry func(t *testing.T, word string) http.Handler
	// write writes the project, with its lock file, and returns the user's settings.
	write   func(t *testing.T, url string, from http.Handler, dir string) map[string]string
	output  string
	command []string
	prints  func(t *testing.T, out string) string
	url     string // a package that the attestations must name
	label   string // how a message names it
}

var dependents = []dependent{
	{
		tool: "npm", output: "out", command: []string{"sh", "-c", "npm ci && npm run build"}, url: "pkg:npm/%40kit/greet@1.0.0", label: "@kit/greet 1.0.0",
		registry: func(t *testing.T, word string) http.Handler {
			return must(packageregistry.NewNPM(
				packageregistry.NPMPackage{Name: "@kit/greet", Version: "1.0.0", Files: map[string]string{"index.js": "module.exports = () => '" + word + " ' + require('world')", "package.json": `{"dependencies":{"world":"^2.0.0"}}`}},
				packageregistry.NPMPackage{Name: "world", Version: "2.1.0", Files: map[string]string{"index.js": "module.exports = 'world'"}},
			))(t)
		},
		write: func(t *testing.T, url string, _ http.Handler, dir string) map[string]string {
			files.Write(t, dir, map[string]string{
				"package.json": `{"name":"app","version":"1.0.0","dependencies":{"@kit/greet":"^1.0.0"},"scripts":{"build":"node build.js"}}`,
				"build.js":     `require('fs').writeFileSync('out', require('@kit/greet')())`,
			})
			settings := map[string]string{"npm_config_registry": url + "/", "npm_config_cache": t.TempDir()}
			lock := exec.CommandContext(t.Context(), "npm", "install", "--package-lock-only")
			lock.Dir, lock.Env = dir, with(settings)
			if out, err := lock.CombinedOutput(); err != nil {
				t.Fatalf("npm install: %v: %s", err, out)
			}
			return settings
		},
		prints: func(t *testing.T, out string) string { return string(read(t, out)) },
	},
	{
		tool: "cargo", output: "target/release/app", command: []string{"cargo", "build", "--release"}, url: "pkg:cargo/greet@1.0.0", label: "greet 1.0.0",
		registry: func(t *testing.T, word string) http.Handler {
			return must(packageregistry.NewCargo(
				packageregistry.CargoCrate{Name: "greet", Version: "1.0.0", Files: map[string]string{"src/lib.rs": `pub fn greet() -> String { format!("` + word + ` {}", world::NAME) }`}, Dependencies: []packageregistry.CargoDependency{{Name: "world", Version: "2"}}},
				packageregistry.CargoCrate{Name: "world", Version: "2.1.0", Files: map[string]string{"src/lib.rs": `pub const NAME: &str = "world";`}},
			))(t)
		},
		write: func(t *testing.T, url string, from http.Handler, dir string) map[string]string {
			home := t.TempDir()
			files.Write(t, home, map[string]string{"config.toml": packageregistry.CargoConfig(url)})
			files.Write(t, dir, map[string]string{
				"Cargo.toml": "[package]\nname = \"app\"\nversion = \"0.1.0\"\nedition = \"2021\"\n\n[dependencies]\ngreet = \"1\"\n",
				"Cargo.lock": packageregistry.CargoLock("app", "0.1.0", from.(*packageregistry.Cargo)), "src/main.rs": `fn main() { print!("{}", greet::greet()) }`,
			})
			return map[string]string{"CARGO_HOME": home}
		},
		prints: func(t *testing.T, out string) string {
			if err := os.Chmod(out, 0o755); err != nil {
				t.Fatal(err)
			}
			said, err := exec.CommandContext(t.Context(), out).Output()
			if err != nil {
				t.Fatal(err)
			}
			return string(said)
		},
	},
	{
		tool: "pip", output: "lib", command: []string{"python3", "-m", "pip", "install", "--no-compile", "--target", "lib", "-r", "requirements.txt"}, url: "pkg:pypi/greet@1.0.0", label: "greet 1.0.0",
		registry: func(t *testing.T, word string) http.Handler {
			return must(packageregistry.NewPyPI(
				packageregistry.PyPIProject{Name: "greet", Version: "1.0.0", Wheels: []string{"py3-none-any"}, Needs: []string{"hello>=2", `none; extra == "` + word + `"`}},
				packageregistry.PyPIProject{Name: "hello", Version: "2.1.0", Wheels: []string{"py3-none-any"}},
			))(t)
		},
		write: func(t *testing.T, url string, from http.Handler, dir string) map[string]string {
			index := from.(*packageregistry.PyPI)
			files.Write(t, dir, map[string]string{"requirements.txt": index.Locked("greet", "1.0.0") + index.Locked("hello", "2.1.0")})
			return index.PipSettings(url)
		},
		prints: func(t *testing.T, out string) string {
			if len(read(t, filepath.Join(out, "greet-1.0.0.dist-info", "METADATA"))) > 0 && len(read(t, filepath.Join(out, "hello-2.1.0.dist-info", "METADATA"))) > 0 {
				return "hello world"
			}
			return ""
		},
	},
}

// with is this process's environment with other settings. Only what the test serves is asked.
func with(settings map[string]string) []string {
	out := os.Environ()
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		out = append(out, name+"="+settings[name])
	}
	return out
}

// Projects of npm, cargo and pip are built by the machine's own tools without a network, with
// packages from the registries that their users' settings name. A package that was replaced there
// after the lock file was written is refused by name.
func TestRegistriesOfOtherTools(t *testing.T) {
	longtest.Long(t)
	machineneeds.Programs(t, "npm", "cargo", "pip3")
	t.Parallel()
	f := farmtest.New(t, "--private", "--coordinators", "1", "--workers", "2")
	for _, d := range dependents {
		t.Run(d.tool, func(t *testing.T) {
			var serves http.Handler
			server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) { serves.ServeHTTP(w, r) }))
			defer server.Close()
			serves = d.registry(t, "hello")
			dir := t.TempDir()
			settings := d.write(t, server.URL, serves, dir)
			submit := func() (code int, out, said string) {
				settings["XDG_CACHE_HOME"] = t.TempDir() // another machine, on which nothing is yet
				args := append([]string{"submit", "--farm", f.Dir, "--json", "--validators", "1", "--output", d.output, dir, "--"}, d.command...)
				c := farmtest.Play(t.Context(), args...)
				var stdout, stderr bytes.Buffer
				c.Env, c.Stdout, c.Stderr = append(with(settings), farmtest.PlayVariable+"=1"), &stdout, &stderr
				_ = c.Run() // its status is returned
				return c.ProcessState.ExitCode(), stdout.String(), stderr.String()
			}
			code, out, said := submit()
			var r client.Report
			if err := json.Unmarshal([]byte(out), &r); err != nil || code != client.ExitDone || r.Verdict != "agreed" {
				log := ""
				if r.Build != "" {
					log = f.Cli(client.ExitDone, "logs", r.Build)
				}
				t.Fatalf("exit status %d, %v: %s%s%s", code, err, out, said, log)
			}
			got := filepath.Join(t.TempDir(), "out")
			f.Cli(client.ExitDone, "download", r.Build, "-o", got)
			if text := d.prints(t, filepath.Join(got, d.output)); text != "hello world" {
				t.Errorf("it says %q", text)
			}
			file := filepath.Join(got, r.Outputs[0].Path)
			if urls := stated(t, f, r.Build, file); len(urls) != 2 || !slices.Contains(urls, d.url) {
				t.Errorf("the attestations name %q, want %s", urls, d.url)
			}
			serves = d.registry(t, "other")
			code, out, said = submit()
			if code != client.ExitUsage || !strings.Contains(said, d.label) || !strings.Contains(said, "replaced") || !strings.Contains(said, "Nothing was submitted") {
				t.Errorf("a replaced package: exit status %d: %s%s", code, out, said)
			}
		})
	}
}
