package compare

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"compress/gzip"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
)

func must[T any](value T, err error) T {
	if err != nil {
		panic(err)
	}
	return value
}

// packed is a file of an archive. A content that begins with -> is a link.
type packed struct {
	name, content string
	mode          int64
}

func tarOf(year int, all ...packed) []byte {
	var raw bytes.Buffer
	out := tar.NewWriter(&raw)
	for _, f := range all {
		h := &tar.Header{Name: f.name, Mode: f.mode, ModTime: time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC), Size: int64(len(f.content))}
		if target, isLink := strings.CutPrefix(f.content, "->"); isLink {
			h.Typeflag, h.Linkname, h.Size, f.content = tar.TypeSymlink, target, 0, ""
		}
		must(0, out.WriteHeader(h))
		must(out.Write([]byte(f.content)))
	}
	must(0, out.Close())
	return raw.Bytes()
}

func gzipped(content []byte) []byte {
	var raw bytes.Buffer
	out := gzip.NewWriter(&raw)
	must(out.Write(content))
	must(0, out.Close())
	return raw.Bytes()
}

func zipOf(year int, all ...packed) []byte {
	var raw bytes.Buffer
	out := zip.NewWriter(&raw)
	for _, f := range all {
		h := &zip.FileHeader{Name: f.name, Modified: time.Date(year, 1, 1, 0, 0, 0, 0, time.UTC)}
		h.SetMode(fs.FileMode(f.mode))
		must(must(out.CreateHeader(h)).Write([]byte(f.content)))
	}
	must(0, out.Close())
	return raw.Bytes()
}

// compared returns the result and its causes as one text.
func compared(t *testing.T, published, built []byte) string {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{"published": string(published), "built": string(built)})
	c := must(Compare(t.Context(), filepath.Join(dir, "published"), filepath.Join(dir, "built")))
	return strings.Join(append([]string{string(c.Result)}, c.Causes...), "\n")
}

func TestArchives(t *testing.T) {
	script, manifest := packed{"app/run.sh", "echo hello\n", 0o755}, packed{"app/package.json", `{"name":"app","scripts":{"test":"x"}}`, 0o644}
	record := packed{"app/RECORD", "old", 0o644}
	many := []packed{script, manifest, record}
	for i := range 300 { // more than gavel diff explains
		many = append(many, packed{fmt.Sprint("app/file", i), "same", 0o644})
	}
	with := func(at int, f ...packed) []packed { return slices.Replace(slices.Clone(many), at, at+1, f...) }
	reversed := slices.Clone(many)
	slices.Reverse(reversed)
	built := gzipped(tarOf(2026, many...))
	for name, c := range map[string]struct {
		published []byte
		want      string
	}{
		"the same":           {built, "same bytes"},
		"other times":        {gzipped(tarOf(2027, reversed...)), "same contents\nits 303 files have the same bytes, and are packed otherwise (ordering, timestamp)"},
		"another umask":      {gzipped(tarOf(2026, with(0, packed{script.name, script.content, 0o775})...)), "same contents\nits 303 files have the same bytes, and are packed otherwise (permission)"},
		"a file more":        {gzipped(tarOf(2027, with(302, many[302], packed{"app/z\x1b", "", 0o644})...)), "different\nonly the published archive has \"app/z\\x1b\""},
		"a file less":        {gzipped(tarOf(2027, with(302)...)), "different\nthe published archive lacks app/file299"},
		"the last changed":   {gzipped(tarOf(2027, with(302, packed{"app/file299", "same\nmore", 0o644})...)), "different\napp/file299: only the published file has `more`"},
		"a name twice":       {gzipped(tarOf(2026, with(0, packed{"./" + script.name, "evil", 0o755}, script)...)), "different\nin the published archive, \"./app/run.sh\" begins with ./ and \"app/file299\" does not, so a program that strips the top folder puts them at different depths\nin the published archive, it has the name \"app/run.sh\" twice"},
		"setuid":             {gzipped(tarOf(2026, with(0, packed{script.name, script.content, 0o4755})...)), "different\nin the published archive, \"app/run.sh\" has the bit setuid or setgid (mode 4755)"},
		"writable for all":   {gzipped(tarOf(2026, with(0, packed{script.name, script.content, 0o777})...)), "different\napp/run.sh: it was published as an executable file, open to changes by everybody, and built as an executable file"},
		"its directory":      {gzipped(tarOf(2026, with(0, packed{"app/", "", 0o755}, script)...)), "same contents\nits 303 files have the same bytes, and are packed otherwise"},
		"an empty directory": {gzipped(tarOf(2026, with(0, packed{"app/new/", "", 0o755}, script)...)), "different\nonly the published archive has app/new"},
		"a link":             {gzipped(tarOf(2026, with(0, packed{script.name, "->/etc", 0o777})...)), "different\napp/run.sh: it was published as a link to /etc, and built as an executable file"},
		"a second tar":       {gzipped(append(tarOf(2026, many...), tarOf(2026, script)...)), "different\nin the published archive, it has data after the end of its tar"},
		"a broken download":  {built[:len(built)/2], "different\nthe published file cannot be unpacked: it ends too early: unexpected EOF"},
		"no archive":         {[]byte("<html>Not found"), "different\nthe published file cannot be unpacked: it is no archive"},
		"an install script": {
			gzipped(tarOf(2026, slices.Concat([]packed{script, {manifest.name, "{\n \"name\": \"app\",\n \"scripts\": {\"test\": \"x\", \"postinstall\": \"sh x\"}\n}", 0o644}, {record.name, "new", 0o644}}, many[3:])...)),
			"different\napp/package.json: only the published file has `scripts.postinstall = \"sh x\"`\napp/RECORD: only the published file has `new`; only the built file has `old`",
		},
	} {
		if got := compared(t, c.published, built); got != c.want {
			t.Errorf("%s:\n%s\nwant\n%s", name, got, c.want)
		}
	}
	var renaming bytes.Buffer // tar unpacks the file under the name in the global header
	out := tar.NewWriter(&renaming)
	must(0, out.WriteHeader(&tar.Header{Typeflag: tar.TypeXGlobalHeader, PAXRecords: map[string]string{"path": "setup.js"}}))
	must(0, out.Flush())
	if got := compared(t, append(renaming.Bytes(), tarOf(2026, script)...), tarOf(2026, script)); !strings.HasPrefix(got, "different\n") {
		t.Errorf("a global header: %s", got)
	}
	if got := compared(t, zipOf(2027, script), zipOf(2026, script)); !strings.HasPrefix(got, "same contents\n") {
		t.Errorf("a zip with other times: %s", got)
	}
	if got := compared(t, zipOf(2026, script, manifest), zipOf(2026, script)); got != "different\nonly the published archive has app/package.json" {
		t.Errorf("a zip with a file more: %s", got)
	}
}

// A file that was planted in a tarball of make dist went unnamed: the v7 format was not known, and a list ended after eight names.
func TestAPlantedFileIsNamed(t *testing.T) {
	own, planted := packed{"tool/m4/own.m4", "dnl ours", 0o644}, packed{"tool/m4/zz-host.m4", "dnl planted", 0o644}
	v7 := func(archive []byte) []byte {
		for at := 0; archive[at] != 0; at += 1024 { // each file fills one block
			h := archive[at : at+512]
			clear(h[257:])
			sum := 0
			for _, b := range slices.Concat(h[:148], []byte("        "), h[156:]) {
				sum += int(b)
			}
			copy(h[148:], fmt.Sprintf("%06o\x00 ", sum))
		}
		return gzipped(archive)
	}
	if got := compared(t, v7(tarOf(2026, own, planted)), v7(tarOf(2026, own))); got != "different\nonly the published archive has "+planted.name {
		t.Errorf("in the v7 format: %s", got)
	}
	many := []packed{own, planted}
	for i := range 30 {
		many = append(many, packed{fmt.Sprint("tool/build-aux/script", i), "x", 0o644})
	}
	if got := compared(t, tarOf(2026, many...), tarOf(2026, own)); !strings.HasSuffix(got, planted.name) {
		t.Errorf("among many: %s", got)
	}
}

// A zip had "the same contents" although jar, reading it from a pipe, wrote one more file.
func TestAnEntryThatTheIndexHidesDiffers(t *testing.T) {
	a, b := packed{"a.py", "x = 1", 0o644}, packed{"b.py", "y = 2", 0o644}
	whole := zipOf(2026, a, b, packed{"planted.py", "print()", 0o644})
	last, end := bytes.LastIndex(whole, []byte("PK\x01\x02")), len(whole)-22
	record := slices.Clone(whole[end:])
	record[8], record[10], record[12] = 2, 2, record[12]-byte(end-last) // the counts of entries, and the size of the index
	want := "different\nin the published archive, it has the entry \"planted.py\", which its index does not list"
	if got := compared(t, append(whole[:last], record...), zipOf(2026, a, b)); got != want {
		t.Error(got)
	}
}

func TestWhatBothSidesHaveIsNoDifference(t *testing.T) {
	setuid := packed{"su", "x", 0o4755}
	if got := compared(t, tarOf(2027, setuid), tarOf(2026, setuid)); !strings.HasPrefix(got, "same contents\n") {
		t.Errorf("a setuid bit: %s", got)
	}
	if got := compared(t, append(tarOf(2026, setuid), 1), append(tarOf(2026, setuid), 2)); !strings.HasPrefix(got, "different\n") {
		t.Errorf("other data after the end: %s", got)
	}
}

func TestACompressedFileIsExplained(t *testing.T) {
	if got := compared(t, gzipped([]byte("a\nb")), gzipped([]byte("a"))); got != "different\ncontent: only the published file has `b`" {
		t.Error(got)
	}
}

// goProgram compiles a stripped program whose main function has a body.
func goProgram(t *testing.T, system, body string, flags ...string) []byte {
	dir := t.TempDir()
	files.Write(t, dir, map[string]string{
		"go.mod":  "module example.org/app\n\ngo 1.22\n",
		"main.go": "package main\n\nvar secret = 7\n\nfunc leak() { println(secret) }\n\nfunc main() { " + body + " }\n",
	})
	c := exec.CommandContext(t.Context(), "go", slices.Concat([]string{"build", "-trimpath", "-ldflags=-s -w", "-o", "app"}, flags)...)
	c.Dir, c.Env = dir, append(os.Environ(), "GOOS="+system, "CGO_ENABLED=0")
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	return must(os.ReadFile(filepath.Join(dir, "app")))
}

func TestGoPrograms(t *testing.T) {
	longtest.Slow(t)
	for _, system := range []string{"linux", "windows"} {
		built := goProgram(t, system, "println(1)")
		version := []byte(strings.TrimSpace(string(must(exec.Command("go", "env", "GOVERSION").Output()))))
		for name, c := range map[string]struct {
			published []byte
			want      string
		}{
			"an inlined function": {goProgram(t, system, "println(1); leak()"), "only the published program has the functions main.leak; these functions differ: main.main"},
			"another number":      {goProgram(t, system, "println(2)"), "these functions differ: main.main"},
			"another setting":     {goProgram(t, system, "println(1)", "-tags=other"), "its settings differ (published / built): -tags other / none"},
			"another compiler":    {bytes.ReplaceAll(built, version, append([]byte("go9"), version[3:]...)), "it was compiled by go9"},
		} {
			if got := compared(t, c.published, built); !strings.HasPrefix(got, "different\n"+c.want) || strings.Contains(got, "go:buildid") {
				t.Errorf("%s, %s:\n%s\nwant %s", system, name, got, c.want)
			}
		}
	}
}

func TestFilesAreMatchedByTheirNames(t *testing.T) {
	for name, want := range map[string]bool{"app": true, "linux/app": true, "darwin/app": false, "pp": false, "app-v1": true, "old/app-v1": false} {
		if got := (&File{Name: name, Path: name}).Fit("bin/linux/app", "app-v1"); got > 0 != want {
			t.Errorf("%s fits the output by %d", name, got)
		}
	}
	// The program for macOS lay in the place of that for Linux, and passed.
	for at, want := range map[string]Result{"linux/app": Different, "darwin/app": SameBytes, "app": Different} {
		f := &File{Name: "app", Path: at}
		f.Take("darwin", f.Fit("bin/darwin/app", ""), Comparison{Result: SameBytes})
		f.Take("linux", f.Fit("bin/linux/app", ""), Comparison{Result: Different})
		if f.Result != want {
			t.Errorf("the program for macOS at %s: %s", at, f.Result)
		}
	}
	f := &File{Name: "app_Linux_x86_64.tar.gz"}
	if own, other := f.Likeness("package/linux/amd64"), f.Likeness("package/linux/arm64"); own != 2 || other != 1 {
		t.Errorf("the file is like its job in %d parts, and like another in %d", own, other)
	}
}

// Whatever a published file has in it, it counts as the same only if it has the same bytes.
func FuzzCompare(f *testing.F) {
	file := packed{"app/package.json", `{"name":"app"}`, 0o644}
	sides := [][]byte{gzipped(tarOf(2026, file)), zipOf(2026, file), []byte(file.content), []byte("\x7fELF\x02\x01\x01")}
	for i, built := range sides {
		f.Add(uint8(i), built)
	}
	f.Add(uint8(3), append([]byte("\xf1\xff\xff\xff\x00\x00\x01\x08"), bytes.Repeat([]byte{1, 0, 0, 0, 0, 0, 0, 0}, 20)...))
	f.Fuzz(func(t *testing.T, which uint8, published []byte) {
		built := sides[int(which)%len(sides)]
		got := compared(t, published, built)
		if (got == string(SameBytes)) != bytes.Equal(published, built) || strings.ContainsAny(got, "\x1b\r") {
			t.Errorf("the result is %q", got)
		}
		goFunctions(published)
	})
}
