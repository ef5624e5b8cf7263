//go:build linux

package cargo

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/machineneeds"
	"gavel/internal/testkit/packageregistry"
)

// program needs a crate of each kind.
var program = []packageregistry.CargoCrate{
	{
		Name: "left", Version: "1.1.0", Features: map[string][]string{"default": {"std"}, "std": {}, "more": {"dep:opt", "x?/much"}},
		Dependencies: []packageregistry.CargoDependency{{Name: "opt", Version: "^1", Optional: true}, {Name: "x", Version: "0.1", Optional: true, Bare: true}},
		Files:        lib("#[cfg(feature = \"std\")]\npub fn left() -> u32 { 1 }\n#[cfg(feature = \"more\")]\npub fn more() -> u32 { opt::opt() }"),
	},
	{Name: "opt", Version: "1.0.3+upstream.4", Files: lib("pub fn opt() -> u32 { 10 }")},
	{Name: "x", Version: "0.1.0", Features: map[string][]string{"much": {}}, Files: lib("")},
	{Name: "Renamed", Version: "0.2.0", Files: lib("pub fn renamed() -> u32 { 100 }")},
	{Name: "for-build", Version: "2.0.0", Files: lib("pub fn number() -> u32 { 1000 }")},
	{
		Name: "native-sys", Version: "0.3.0", Links: "native", RustVersion: "1.56",
		Dependencies: []packageregistry.CargoDependency{{Name: "for-build", Version: ">=1, <3", Kind: "build"}, {Name: "absent", Version: "1", Kind: "dev"}},
		Files: map[string]string{
			"build.rs":   `fn main() { std::fs::write(format!("{}/n.rs", std::env::var("OUT_DIR").unwrap()), for_build::number().to_string()).unwrap(); }`,
			"src/lib.rs": `pub fn native() -> u32 { include!(concat!(env!("OUT_DIR"), "/n.rs")) }`,
		},
	},
	{Name: "macros", Version: "1.0.0", Manifest: "[lib]\nproc-macro = true", Files: lib("#[proc_macro]\npub fn number(_: proc_macro::TokenStream) -> proc_macro::TokenStream { \"10000\".parse().unwrap() }\nextern crate proc_macro;")},
	{Name: "for-linux", Version: "1.0.0", Files: lib("pub fn linux() -> u32 { 100000 }")},
	{Name: "for-windows", Version: "1.0.0", Files: lib("compile_error!(\"this is not Windows\");")},
}

const programManifest = `[package]
name = "app"
version = "0.1.0"
edition = "2018"

[dependencies]
left = { version = "1", features = ["more"] }
other = { package = "Renamed", version = "0.2" }
native-sys = "0.3"
macros = "1"

[target.'cfg(target_os = "linux")'.dependencies]
for-linux = "1"

[target.'cfg(windows)'.dependencies]
for-windows = "1"
`

const programMain = `fn main() {
    println!("{}", left::left() + left::more() + other::renamed() + native_sys::native() + macros::number!() + for_linux::linux());
}
`

// Cargo writes a lock file with a registry, and later builds without one, with all that Read gives and
// nothing else. It finds the lock file up to date.
func TestCargoBuildsWithoutNetwork(t *testing.T) {
	machineneeds.Root(t)
	machineneeds.Programs(t, "cargo")
	_, url := serve(t, program...)
	home := user(t, map[string]string{".cargo/config.toml": packageregistry.CargoConfig(url)})
	build := write(t, map[string]string{"src/Cargo.toml": programManifest, "src/src/main.rs": programMain})
	src, deps := filepath.Join(build, "src"), filepath.Join(build, "deps/cargo")
	run(t, src, filepath.Join(home, ".cargo"), "cargo", "generate-lockfile")
	lock, err := os.ReadFile(filepath.Join(src, "Cargo.lock"))
	if err != nil {
		t.Fatal(err)
	}
	c := client(t)
	w, err := Read(context.Background(), c, src, []string{"Cargo.lock"}, deps)
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range got(t, c, w) {
		write1(t, filepath.Join(deps, name), content)
	}
	for _, flag := range []string{"--release", "--locked", "--frozen", "--offline"} {
		run(t, src, w.Env["CARGO_HOME"], "unshare", "-n", "cargo", "build", flag)
	}
	if out := run(t, src, w.Env["CARGO_HOME"], "target/debug/app"); out != "111111\n" {
		t.Errorf("the program prints %q", out)
	}
	if after, err := os.ReadFile(filepath.Join(src, "Cargo.lock")); err != nil || string(after) != string(lock) {
		t.Errorf("cargo has changed the lock file: %v\n%s", err, after)
	}
}

// run runs a program with its own CARGO_HOME. Where cargo is one of rustup's, it finds its toolchain in
// the real home directory.
func run(t *testing.T, dir, cargoHome string, command ...string) string {
	t.Helper()
	c := exec.Command(command[0], command[1:]...)
	c.Dir = dir
	c.Env = []string{"PATH=" + os.Getenv("PATH"), "HOME=" + realHome, "CARGO_HOME=" + cargoHome}
	var said strings.Builder
	c.Stderr = &said
	out, err := c.Output()
	if err != nil {
		t.Fatalf("%s: %v\n%s", strings.Join(command, " "), err, said.String())
	}
	return string(out)
}

var realHome = os.Getenv("HOME")
