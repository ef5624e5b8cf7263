package toolchain

import (
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

func hostTarget() *Target {
	return &Target{Request: Request{map[string]string{imageProperty: "host"}, command}, root: "host"}
}

func imageTarget() *Target {
	return &Target{Request: Request{map[string]string{imageProperty: "docker://cc@" + digest}, command + " --image cc"}, root: digest}
}

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// written returns a new workspace that has the package.
func written(t *testing.T, target *Target, answer string) string {
	t.Helper()
	dir := t.TempDir()
	check(t, os.WriteFile(filepath.Join(dir, "MODULE.bazel"), nil, 0o644))
	_, err := Write(dir, target, mustParse(t, answer))
	check(t, err)
	return dir
}

func filesOf(t *testing.T, dir string) map[string]string {
	t.Helper()
	entries, err := os.ReadDir(filepath.Join(dir, Dir))
	check(t, err)
	files := map[string]string{}
	for _, e := range entries {
		text, err := os.ReadFile(filepath.Join(dir, Dir, e.Name()))
		check(t, err)
		files[e.Name()] = string(text)
	}
	return files
}

func TestASecondRunReplacesOnlyGavelsFiles(t *testing.T) {
	dir := written(t, hostTarget(), gccAnswer)
	for name, text := range filesOf(t, dir) { // as git checks them out on Windows
		check(t, os.WriteFile(filepath.Join(dir, Dir, name), []byte(strings.ReplaceAll(text, "\n", "\r\n")), 0o644))
	}
	check(t, os.WriteFile(filepath.Join(dir, Dir, "OWNERS"), []byte("ann"), 0o644))
	_, err := Write(dir, imageTarget(), mustParse(t, gccAnswer))
	check(t, err)
	want := filesOf(t, written(t, imageTarget(), gccAnswer))
	want["OWNERS"] = "ann"
	if got := filesOf(t, dir); !maps.Equal(got, want) || got[guardFile] != "" {
		t.Errorf("the package has %q", got)
	}
}

func TestAUsersFileStopsTheWholeWrite(t *testing.T) {
	for name, change := range map[string]func(file, was string) error{
		"BUILD":         func(file, _ string) error { return os.WriteFile(file, nil, 0o644) },
		buildFile:       func(file, was string) error { return os.WriteFile(file, []byte(was+"# mine\n"), 0o644) },
		constraintsFile: func(file, was string) error { return os.WriteFile(file, []byte("# mine\n"+was), 0o644) },
		guardFile: func(file, _ string) error {
			return errors.Join(os.Rename(file, file+".kept"), os.Symlink(file+".kept", file))
		},
	} {
		dir := written(t, hostTarget(), gccAnswer)
		check(t, change(filepath.Join(dir, Dir, name), filesOf(t, dir)[name]))
		before := filesOf(t, dir)
		if _, err := Write(dir, imageTarget(), mustParse(t, gccAnswer)); err == nil || !strings.Contains(err.Error(), Dir+"/"+name+" was edited") {
			t.Errorf("with the user's %s the error is %v", name, err)
		}
		if !maps.Equal(filesOf(t, dir), before) {
			t.Errorf("the package has changed beside the user's %s", name)
		}
	}
}

func TestOnlyTheTopOfAWorkspaceGetsThePackage(t *testing.T) {
	dir := t.TempDir()
	if err := CheckWorkspace(dir, func(string) {}); err == nil || !strings.Contains(err.Error(), "top of a workspace") {
		t.Errorf("outside a workspace the error is %v", err)
	}
	check(t, os.WriteFile(filepath.Join(dir, "WORKSPACE"), nil, 0o644))
	check(t, CheckWorkspace(dir, func(string) {}))
	check(t, os.Symlink(t.TempDir(), filepath.Join(dir, Dir)))
	if err := CheckWorkspace(dir, func(string) {}); err == nil || !strings.Contains(err.Error(), "a file or a link") {
		t.Errorf("with a link in the package's place the error is %v", err)
	}
}

func TestBuildFileHasTheWorkersTextAsStrings(t *testing.T) {
	answer := strings.ReplaceAll(gccAnswer, "x86_64-linux-gnu", "aarch64-linux-gnu") + `include /Straße"] + fail("x") + ["\` + "\n"
	files := filesOf(t, written(t, imageTarget(), answer))
	for _, want := range []string{
		`"/Straße\"] + fail(\"x\") + [\"\\",`, `cpu = "aarch64"`, `"gcc": "/usr/bin/gcc"`, `"-B/opt/binutils"`,
		`cxx_flags = ["-std=c++17"]`, "supports_start_end_lib = True", `"container-image": "docker://cc@` + digest + `"`,
	} {
		if !strings.Contains(files[buildFile], want) {
			t.Errorf("the BUILD file lacks %s:\n%s", want, files[buildFile])
		}
	}
	if !strings.Contains(files[constraintsFile], `"//cpu:aarch64"`) {
		t.Errorf("the constraints are:\n%s", files[constraintsFile])
	}
}

func TestGuardRunsOnlyTheCompilerThatWasAsked(t *testing.T) {
	const version = `cc '$(echo x)' "*" 1.0`
	cc := filepath.Join(t.TempDir(), "it's a $cc")
	check(t, os.WriteFile(cc, []byte("#!/bin/sh\nif [ \"$1\" = --version ]; then printf '%s\\nmore\\n' \"$VERSION\"; else printf '<%s>' \"$@\"; fi\n"), 0o755))
	dir := written(t, hostTarget(), gccAnswer+"path "+cc+"\nversion "+version+"\n")
	run := func(installed string) (string, error) {
		guard := exec.Command(filepath.Join(dir, Dir, guardFile), "-c", "a b.c")
		guard.Env = []string{"VERSION=" + installed}
		out, err := guard.CombinedOutput()
		return string(out), err
	}
	if out, err := run(version); err != nil || out != "<-c><a b.c>" {
		t.Errorf("with the right compiler the guard prints %q: %v", out, err)
	}
	if out, err := run(version + "1"); err == nil || !strings.Contains(out, "this worker has "+version+"1\n") || !strings.Contains(Explain(out), writeAgain) {
		t.Errorf("with another compiler the guard prints %q: %v", out, err)
	}
	check(t, os.Remove(cc))
	if out, err := run(version); err == nil || !strings.Contains(out, "this worker has no "+cc) {
		t.Errorf("without a compiler the guard prints %q: %v", out, err)
	}
}
