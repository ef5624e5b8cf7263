package cargo

import (
	"context"
	"maps"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"gavel/internal/deps/fetch"
	"gavel/internal/testkit/packageregistry"
)

func read(t *testing.T, dir string, locks ...string) (map[string]string, map[string]string, []string) {
	t.Helper()
	c := client(t)
	w, err := Read(context.Background(), c, dir, locks, at)
	if err != nil {
		t.Fatal(err)
	}
	return got(t, c, w), w.Env, w.Notes
}

// fails returns the error of Read, or that of the downloads.
func fails(t *testing.T, dir string, locks ...string) string {
	t.Helper()
	c := client(t)
	w, err := Read(context.Background(), c, dir, locks, at)
	if err == nil {
		_, err = c.Fetch(context.Background(), w.Files, nil)
	}
	if err == nil {
		t.Fatal("no error")
	}
	return err.Error()
}

// The build sees a registry with the crates of the lock file, each as it was published, and an index
// that says the same as the real one.
func TestReplicaOfRegistry(t *testing.T) {
	r, url := serve(t, crates...)
	user(t, map[string]string{".cargo/config.toml": packageregistry.CargoConfig(url)})
	dir := write(t, map[string]string{"Cargo.lock": packageregistry.CargoLock("app", "0.1.0", r)})
	files, env, notes := read(t, dir, "Cargo.lock")
	if len(notes) > 0 || !maps.Equal(env, map[string]string{"CARGO_HOME": at}) {
		t.Error(notes, env)
	}
	for _, c := range crates {
		place := "sources/crates-io/" + c.Name + "-" + c.Version + ".crate"
		if files[place] != string(r.Crate(c.Name, c.Version)) {
			t.Errorf("%s is not the file that was published", place)
		}
		delete(files, place)
	}
	for name, path := range map[string]string{"left": "le/ft/left", "x": "1/x", "log": "3/l/log", "Native-sys": "na/ti/native-sys"} {
		sameIndex(t, name, files["sources/crates-io/index/"+path], string(r.Index(name)))
		delete(files, "sources/crates-io/index/"+path)
	}
	want := "local-registry = 'cargo/sources/crates-io'"
	if len(files) != 1 || !strings.Contains(files["config.toml"], want) || !strings.Contains(files["config.toml"], "offline = true") {
		t.Error(files)
	}
}

// A project's own settings count more than those that the build gets, so the place that they name is
// replaced too. Paths of this machine stay here.
func TestProjectWithOwnSettings(t *testing.T) {
	r, url := serve(t, crates...)
	index := "sparse+" + url + "/index/"
	lock := packageregistry.CargoLock("app", "0.1.0", r)
	for name, c := range map[string]struct{ home, project, want string }{
		"mirror":                 {"", "[source.crates-io]\nreplace-with = 'mirror'\n[source.mirror]\nregistry = '" + index + "'", "[source.mirror]\nreplace-with = 'gavel-crates-io'\nregistry = '" + index + "'"},
		"mirror of the user":     {"[source.mirror]\nregistry = '" + index + "'", "[source.crates-io]\nreplace-with = 'mirror'", "[source.mirror]\nreplace-with = 'gavel-crates-io'\ndirectory = 'cargo/sources/replaced/mirror'"},
		"registry by its name":   {"", "[source.crates-io]\nreplace-with = 'mirror'\n[registries]\nmirror = { index = '" + index + "' }", "[source.mirror]\nreplace-with = 'gavel-crates-io'\ndirectory = 'cargo/sources/replaced/mirror'"},
		"other place":            {"", "[source.crates-io]\nregistry = '" + index + "'", "[source.crates-io]\nreplace-with = 'gavel-crates-io'\nregistry = '" + index + "'"},
		"two steps":              {"", "[source]\ncrates-io = { replace-with = 'a' }\na = { registry = 'https://example.com/a', replace-with = 'b' }\nb = { registry = '" + index + "' }", "[source.a]\nreplace-with = 'gavel-crates-io'\nregistry = 'https://example.com/a'"},
		"nothing about sources":  {packageregistry.CargoConfig(url), "[build]\njobs = 1", "[source.crates-io]\nreplace-with = 'gavel-crates-io'\n"},
		"user's settings are in": {"[source.crates-io]\nreplace-with = 'nobody'", packageregistry.CargoConfig(url), "[source.kit]\nreplace-with = 'gavel-crates-io'"},
	} {
		t.Run(name, func(t *testing.T) {
			home := user(t, map[string]string{".cargo/config.toml": c.home})
			dir := write(t, map[string]string{"Cargo.lock": lock, ".cargo/config.toml": c.project})
			files, _, _ := read(t, dir, "Cargo.lock")
			if config := files["config.toml"]; !strings.Contains(config, c.want) || strings.Contains(config, home) || strings.Contains(config, dir) {
				t.Errorf("%s\nwant\n%s", config, c.want)
			}
		})
	}
}

func TestRegistryBesideCratesIO(t *testing.T) {
	public, url := serve(t, crates...)
	private, index := company(t, "Bearer secret")
	project := map[string]string{"Cargo.lock": packageregistry.CargoLock("app", "0.1.0", public, private)}
	settings := packageregistry.CargoConfig(url) + "[registries.my-company]\nindex = '" + index + "'\n"
	t.Run("without a token", func(t *testing.T) {
		user(t, map[string]string{".cargo/config.toml": settings})
		if err := fails(t, write(t, project), "Cargo.lock"); !strings.Contains(err, "Cargo.lock names inner 0.1.0: ") || !strings.Contains(err, "run `cargo login --registry my-company`") {
			t.Error(err)
		}
	})
	t.Run("with one", func(t *testing.T) {
		home := user(t, map[string]string{".cargo/config.toml": settings, ".cargo/credentials.toml": "[registries.my-company]\ntoken = 'Bearer secret'"})
		c, dir := client(t), write(t, project)
		w, err := Read(context.Background(), c, dir, []string{"Cargo.lock"}, at)
		if err != nil {
			t.Fatal(err)
		}
		files := got(t, c, w)
		for name, path := range map[string]string{"inner": "in/ne/inner", "outer": "ou/te/outer"} {
			place := "sources/" + plainName(index) + "/index/" + path
			sameIndex(t, name, files[place], string(private.Index(name)))
		}
		if w.Env["CARGO_REGISTRIES_MY_COMPANY_INDEX"] != index {
			t.Error("the build does not know the name my-company:", w.Env)
		}
		for name, text := range files {
			if strings.Contains(text, "secret") {
				t.Error("the token is in", name)
			}
		}
		// With all files here, no registry is asked, and no token is needed.
		private.Token = "another"
		if err := os.Remove(filepath.Join(home, ".cargo/credentials.toml")); err != nil {
			t.Fatal(err)
		}
		again, err := Read(context.Background(), c, dir, []string{"Cargo.lock"}, at)
		if err != nil {
			t.Fatal(err)
		}
		if !maps.Equal(files, got(t, c, again)) {
			t.Error("equal lock files give other inputs")
		}
	})
}

// Cargo's own files are taken before anything is downloaded. So a git index that cargo has read is of
// use too.
func TestFilesOfCargo(t *testing.T) {
	r, _ := serve(t, crates...)
	mirror := "[source.crates-io]\nreplace-with = 'old'\n[source.old]\nregistry = 'https://git.example.com/index'"
	project := map[string]string{"Cargo.lock": packageregistry.CargoLock("app", "0.1.0", r)}
	home := map[string]string{".cargo/config.toml": mirror}
	user(t, home)
	// Several crates are asked for at once, and the message names the one that failed first.
	want := regexp.MustCompile("^Cargo\\.lock names (\\S+) (\\S+), but the package's file (\\S+)\\.crate cannot be fetched: the index of the registry https://git\\.example\\.com/index is a git repository.*run `cargo fetch --locked`")
	if err := fails(t, write(t, project), "Cargo.lock"); err == "" {
		t.Error("a git index is read")
	} else if said := want.FindStringSubmatch(err); said == nil || said[1]+"-"+said[2] != said[3] {
		t.Error(err)
	}
	for _, c := range crates {
		home[".cargo/registry/cache/git.example.com-1234/"+c.Name+"-"+c.Version+".crate"] = string(r.Crate(c.Name, c.Version))
	}
	user(t, home)
	if files, _, _ := read(t, write(t, project), "Cargo.lock"); len(files) != len(crates)+5 {
		t.Error(slices.Sorted(maps.Keys(files)))
	}
	t.Setenv("CARGO_HOME", t.TempDir())
	dir := write(t, project)
	if !strings.Contains(fails(t, write(t, map[string]string{"Cargo.lock": project["Cargo.lock"], ".cargo/config.toml": mirror}), "Cargo.lock"), "git repository") {
		t.Error(dir)
	}
}

func TestLocalRegistry(t *testing.T) {
	r, _ := serve(t, crates...)
	home := map[string]string{".cargo/config.toml": "[source.crates-io]\nreplace-with = 'disk'\n[source.disk]\nlocal-registry = 'mirror'"}
	for _, c := range crates[1:] {
		home["mirror/"+c.Name+"-"+c.Version+".crate"] = string(r.Crate(c.Name, c.Version))
	}
	dir := write(t, map[string]string{"Cargo.lock": packageregistry.CargoLock("app", "0.1.0", r)})
	at := user(t, home)
	if err := fails(t, dir, "Cargo.lock"); !strings.Contains(err, "left-1.0.0.crate cannot be fetched: file://"+at+"/mirror/left-1.0.0.crate") {
		t.Error(err)
	}
	home["mirror/left-1.0.0.crate"] = string(r.Crate("left", "1.0.0"))
	user(t, home)
	if files, _, _ := read(t, dir, "Cargo.lock"); len(files) != len(crates)+5 {
		t.Error(slices.Sorted(maps.Keys(files)))
	}
}

func TestSeveralLockFiles(t *testing.T) {
	r, url := serve(t, crates...)
	user(t, map[string]string{".cargo/config.toml": packageregistry.CargoConfig(url)})
	lock := packageregistry.CargoLock("app", "0.1.0", r)
	dir := write(t, map[string]string{"Cargo.lock": lock, "tools/Cargo.lock": strings.Replace(lock, `"app"`, `"tools"`, 1)})
	if files, _, _ := read(t, dir, "Cargo.lock", "tools/Cargo.lock"); len(files) != len(crates)+5 {
		t.Error(slices.Sorted(maps.Keys(files)))
	}
	// Settings of one directory do not count in the other.
	dir = write(t, map[string]string{"a/Cargo.lock": lock, "b/Cargo.lock": lock, "b/.cargo/config.toml": "[source.crates-io]\nreplace-with = 'b'\n[source.b]\nregistry = 'sparse+" + url + "/index/'"})
	for _, locks := range [][]string{{"a/Cargo.lock", "b/Cargo.lock"}, {"b/Cargo.lock", "a/Cargo.lock"}} {
		files, _, _ := read(t, dir, locks...)
		for _, source := range []string{"[source.crates-io]", "[source.b]"} {
			if len(files) != len(crates)+5 || !strings.Contains(files["config.toml"], source+"\nreplace-with = 'gavel-crates-io'") {
				t.Error(slices.Sorted(maps.Keys(files)), files["config.toml"])
			}
		}
	}
	other, _ := serve(t, packageregistry.CargoCrate{Name: "x", Version: "0.1.0", Files: lib("// another")})
	dir = write(t, map[string]string{"Cargo.lock": lock, "tools/Cargo.lock": packageregistry.CargoLock("tools", "0.1.0", other)})
	if err := fails(t, dir, "Cargo.lock", "tools/Cargo.lock"); !strings.Contains(err, "Cargo.lock and tools/Cargo.lock have different hashes for x 0.1.0") {
		t.Error(err)
	}
}

// The names that a builder's own settings had for a registry were in a release's action, and its reader has none.
func TestAReleaseHasNoNamesOfTheUsersSettings(t *testing.T) {
	public, url := serve(t, crates...)
	private, index := company(t, "")
	dir := write(t, map[string]string{"Cargo.lock": packageregistry.CargoLock("app", "0.1.0", public, private)})
	var envs []map[string]string
	for _, settings := range []string{"", "[registries.my-company]\nindex = '" + index + "'\n"} {
		user(t, map[string]string{".cargo/config.toml": packageregistry.CargoConfig(url) + settings})
		c := client(t)
		c.Release = &fetch.Release{ByContent: true}
		w, err := Read(t.Context(), c, dir, []string{"Cargo.lock"}, at)
		if err != nil {
			t.Fatal(err)
		}
		envs = append(envs, w.Env)
	}
	if !maps.Equal(envs[0], envs[1]) {
		t.Errorf("the settings change the variables: %v", envs)
	}
}
