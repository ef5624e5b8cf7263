package cargo

import (
	"context"
	"fmt"
	"maps"
	"strings"
	"testing"

	"gavel/internal/testkit/packageregistry"
)

const vendor = "[source.crates-io]\nreplace-with = 'vendored-sources'\n[source.vendored-sources]\ndirectory = 'vendor'\n"

// vendoredFiles are what cargo vendor writes for a crate.
func vendoredFiles(r *packageregistry.Cargo, dir string, c packageregistry.CargoCrate) map[string]string {
	lock := packageregistry.CargoLock("app", "0.1.0", r)
	_, after, _ := strings.Cut(lock, fmt.Sprintf("name = %q\nversion = %q", c.Name, c.Version))
	_, sum, _ := strings.Cut(after, `checksum = "`)
	out := map[string]string{
		dir + "/Cargo.toml":           fmt.Sprintf("[package]\nname = %q\nversion = %q\n", c.Name, c.Version),
		dir + "/.cargo-checksum.json": fmt.Sprintf(`{"files":{},"package":%q}`, sum[:64]),
	}
	for name, text := range c.Files {
		out[dir+"/"+name] = text
	}
	return out
}

// What is in the project is uploaded with it.
func TestVendoredInProject(t *testing.T) {
	r, _ := serve(t, crates[0])
	user(t, nil)
	project := map[string]string{"app/Cargo.lock": packageregistry.CargoLock("app", "0.1.0", r), ".cargo/config.toml": vendor}
	if err := fails(t, write(t, project), "app/Cargo.lock"); !strings.Contains(err, "app/Cargo.lock names left 1.0.0: the project's cargo settings say that the crate is in vendor, which does not exist") {
		t.Error(err)
	}
	maps.Copy(project, vendoredFiles(r, "vendor/left", crates[0]))
	files, env, notes := read(t, write(t, project), "app/Cargo.lock")
	if len(files) > 0 || len(env) > 0 || len(notes) != 1 || notes[0] != "the crates in vendor are part of the project, so nothing is downloaded for them" {
		t.Error(files, env, notes)
	}
}

// A directory that is not part of the project comes into the build with all that it has of the crates.
func TestVendoredOutside(t *testing.T) {
	r, _ := serve(t, crates[:2]...)
	home := map[string]string{".cargo/config.toml": vendor, "vendor/README": "ours", "vendor/.git/config": ""}
	maps.Copy(home, vendoredFiles(r, "vendor/left", crates[1]))
	dir := write(t, map[string]string{"Cargo.lock": packageregistry.CargoLock("app", "0.1.0", r)})
	user(t, home)
	if err := fails(t, dir, "Cargo.lock"); !strings.Contains(err, "vendor, but that directory lacks the crate") {
		t.Error(err)
	}
	maps.Copy(home, vendoredFiles(r, "vendor/left-1.0.0", crates[0]))
	user(t, home)
	c := client(t)
	w, err := Read(context.Background(), c, dir, []string{"Cargo.lock"}, at)
	if err != nil {
		t.Fatal(err)
	}
	files := got(t, c, w)
	for _, name := range []string{"left-1.0.0", "left-2.0.0"} {
		for _, file := range []string{"Cargo.toml", ".cargo-checksum.json", "src/lib.rs"} {
			if files["sources/crates-io/"+name+"/"+file] == "" {
				t.Errorf("%s of %s is missing", file, name)
			}
		}
	}
	if len(files) != 7 || !strings.Contains(files["config.toml"], "directory = 'cargo/sources/crates-io'") {
		t.Error(files)
	}
	packages := 0
	for _, f := range w.Files {
		if f.Package != "" {
			packages++
		}
	}
	if packages != 2 {
		t.Errorf("2 crates count as %d packages", packages)
	}
	home["vendor/left-1.0.0/.cargo-checksum.json"] = `{"files":{},"package":"1234"}`
	user(t, home)
	if err := fails(t, dir, "Cargo.lock"); !strings.Contains(err, `has left 1.0.0 with the hash "1234"`) {
		t.Error(err)
	}
}

func TestFromGit(t *testing.T) {
	user(t, nil)
	const lock = "[[package]]\nname = 'app'\nversion = '0.1.0'\n\n[[package]]\nname = 'fork'\nversion = '1.0.0'\nsource = 'git+https://github.com/Someone/Fork?branch=main#0123456789012345678901234567890123456789'\n"
	project := map[string]string{"Cargo.lock": lock}
	w, err := Read(t.Context(), nil, write(t, project), []string{"Cargo.lock"}, "/build/deps/cargo")
	if err != nil || len(w.Commits) != 1 || w.Commits[0].Ref != "refs/heads/main" || w.Commits[0].URLs[0] != "https://github.com/Someone/Fork" {
		t.Fatal(w, err)
	}
	project[".cargo/config.toml"] = vendor + "[source.\"git+https://github.com/Someone/Fork?branch=main\"]\ngit = 'https://github.com/Someone/Fork'\nbranch = 'main'\nreplace-with = 'vendored-sources'"
	project["vendor/fork/Cargo.toml"] = "[package]\nname = 'fork'\nversion = '1.0.0'"
	if files, _, notes := read(t, write(t, project), "Cargo.lock"); len(files) > 0 || len(notes) != 1 {
		t.Error(files, notes)
	}
	project["Cargo.lock"] = strings.Replace(lock, "[[package]]\nname = 'fork'", "[[patch.unused]]\nname = 'fork'", 1)
	delete(project, ".cargo/config.toml")
	if err := fails(t, write(t, project), "Cargo.lock"); !strings.Contains(err, "the crate is an unused patch") {
		t.Error(err)
	}
}
