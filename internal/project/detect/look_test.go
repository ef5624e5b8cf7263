//go:build linux

package detect_test

import (
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"unicode/utf16"

	"gavel/internal/project/detect"
	"gavel/internal/testkit/files"
)

// Files count however an editor saved them.
func TestFilesAsPeopleSaveThem(t *testing.T) {
	const text = "module example.com/app\n\ngo 1.22\n"
	inUTF16 := []byte{0xff, 0xfe}
	for _, unit := range utf16.Encode([]rune(text)) {
		inUTF16 = append(inUTF16, byte(unit), byte(unit>>8))
	}
	for name, saved := range map[string]string{
		"CRLF": strings.ReplaceAll(text, "\n", "\r\n"), "byte-order mark": "\ufeff" + text, "UTF-16": string(inUTF16),
	} {
		dir := t.TempDir()
		files.Write(t, dir, map[string]string{"go.mod": saved, "main.go": "package main"})
		p, err := detect.Look(dir)
		if err != nil || p.Outputs[0] != "app" || p.Tools[0].Version != "1.22" {
			t.Errorf("%s: %+v, %v", name, p, err)
		}
	}
}

// Nothing that a directory can have in the place of a file stops gavel for ever or leads it out of
// the directory.
func TestOddFiles(t *testing.T) {
	for _, c := range []struct {
		name, says string
		put        func(at string) error
	}{
		{"a pipe", "cannot tell how to build", func(at string) error { return syscall.Mkfifo(at, 0o600) }},
		{"a directory", "cannot tell how to build", func(at string) error { return os.Mkdir(at, 0o755) }},
		{"a link out of the directory", "cannot tell how to build", func(at string) error { return os.Symlink("/etc/passwd", at) }},
		{"a program", "reading Makefile: it is not plain text: it is a program", func(at string) error { return os.WriteFile(at, []byte("\x7fELF"), 0o644) }},
		{"an endless file", "Makefile is larger than 16 MiB", func(at string) error {
			f, err := os.Create(at)
			if err != nil {
				return err
			}
			defer f.Close()
			return f.Truncate(1 << 40)
		}},
	} {
		dir := t.TempDir()
		if err := c.put(filepath.Join(dir, "Makefile")); err != nil {
			t.Fatal(err)
		}
		if _, err := detect.Look(dir); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v, want %q", c.name, err, c.says)
		}
	}
}

// The job of Bazel writes only into its own directory.
func TestAnOutputOfBazelIsInTheJobsDirectory(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"WORKSPACE": ""})
	if _, err := detect.Look(dir, "bazel-bin/app"); err == nil || !strings.Contains(err.Error(), "into dist") {
		t.Errorf("a path of Bazel: %v", err)
	}
	if _, err := detect.Look(dir, "dist/app"); err != nil {
		t.Error(err)
	}
}

func TestWhichResultsAreTrees(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"build.sh": "cp a bin/app; cp b site/css/all.css\n"})
	for outputs, want := range map[string]bool{"bin": false, "bin/app site/css/all.css": false, "site": true, "linux/app debug/app": true} {
		if p, err := detect.Look(dir, strings.Fields(outputs)...); err != nil || p.Tree != want {
			t.Errorf("%s: %+v, %v", outputs, p, err)
		}
	}
}

// A workspace that nests or doubles without end gets an answer.
func TestEndlessWorkspaces(t *testing.T) {
	for _, text := range []string{
		strings.Repeat("f([(", 20_000), strings.Repeat(`"".format(`, 10_000),
		"a = 'x'\n" + strings.Repeat("a = a + a\n", 100), "a = 'x'\n" + strings.Repeat("a = [a, a]\n", 100), "a = '{0}{0}'\n" + strings.Repeat("a = a.format(a)\n", 100),
	} {
		dir := t.TempDir()
		files.Write(t, dir, map[string]string{"WORKSPACE": text})
		if _, err := detect.Look(dir); err != nil {
			t.Error(err)
		}
	}
}

// --output takes the place of what the files show, and of what they do not.
func TestLookWithOutputs(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"build.sh": "./compile\n"})
	if _, err := detect.Look(dir); err == nil || !strings.Contains(err.Error(), "list the output files with --output") {
		t.Errorf("without outputs: %v", err)
	}
	if p, err := detect.Look(dir, "app"); err != nil || detect.Line(p.Submit("-d", "c")) != "--image c --output app ./-d -- sh build.sh" {
		t.Errorf("with an output: %+v, %v", p, err)
	}
}

func TestTheSearchForPartsFollowsNoLinkToADirectory(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"build.txt": "echo >app\n", "lib/": ""})
	for name, target := range map[string]string{"lib/build.sh": "../build.txt", "lib/up": "..", "again": "lib"} {
		if err := os.Symlink(target, filepath.Join(dir, name)); err != nil {
			t.Fatal(err)
		}
	}
	if repo, err := detect.LookAll(dir); err != nil || len(repo.Parts) != 1 || repo.Parts[0].File != "lib/build.sh" {
		t.Errorf("%+v, %v", repo, err)
	}
}

func TestAPackageGetsTheFileThatItsPartLinksTo(t *testing.T) {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"LICENSE": "free", "web/package.json": `{"name": "a", "version": "1.0.0", "scripts": {"test": "node t.js"}}`})
	if err := os.Symlink("../LICENSE", filepath.Join(dir, "web/LICENSE")); err != nil {
		t.Fatal(err)
	}
	if said := saysOfParts(dir); !strings.Contains(said, "cd web && cp --remove-destination ../LICENSE LICENSE && mkdir -p packed && npm pack") {
		t.Error(said)
	}
}
