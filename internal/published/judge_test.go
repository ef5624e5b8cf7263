package published

import (
	"fmt"
	"strings"
	"testing"
)

func TestOtherLineEndsAloneAreNoContradiction(t *testing.T) {
	clone := cloneOf(t, sources...)
	windows := with(sources, file("main.c", "int main;\r\n"), file("test/main.c", "int mock;\r\n"))
	r := check(t, clone, tarball(t, windows), "")
	expect(t, r, Unchecked, "main.c", "test/main.c")
	if text := textOf(t, r); !strings.Contains(text, "line ends (CRLF or LF): main.c, test/main.c\n") || strings.Contains(text, "+++") {
		t.Errorf("the report is not one line without diffs:\n%s", text)
	}
	expect(t, check(t, clone, tarball(t, windows), OfCommit, tarball(t, sources)), Unchecked, "main.c", "test/main.c")
	for name, changed := range map[string]item{
		"a word":            file("main.c", "int evil;\r\n"),
		"a lone CR":         file("main.c", "int main;\r"),
		"a new execute bit": program("main.c", "int main;\r\n"),
	} {
		t.Run(name, func(t *testing.T) {
			expect(t, check(t, clone, tarball(t, with(windows, changed)), ""), Contradicts, "main.c", "test/main.c")
		})
	}
}

func TestACrateFromWindowsMayLoseItsExecuteBits(t *testing.T) {
	manifest := "[package]\nname = 'tool'\nversion = '1.0.0'\n"
	items := []item{file("Cargo.toml", manifest), file("src/lib.rs", ""), program("a.sh", "a\n"), program("b.sh", "b\n")}
	clone := cloneOf(t, items...)
	crate := func(others ...item) string {
		return written(t, "tool-1.0.0.crate", gzipped(tarOf(under("tool-1.0.0", with(items, others...)))))
	}
	r := check(t, clone, crate(file("a.sh", "a\r\n"), file("b.sh", "b\n")), "")
	expect(t, r, Unchecked, "a.sh", "b.sh")
	if strings.Contains(textOf(t, r), "--accept") {
		t.Errorf("a mode can be accepted:\n%s", textOf(t, r))
	}
	expect(t, check(t, clone, crate(file("a.sh", "a\n")), ""), Contradicts, "a.sh")
	expect(t, check(t, clone, crate(file("a.sh", "evil\n"), file("b.sh", "b\n")), ""), Contradicts, "a.sh", "b.sh")
}

func TestAChangedFileIsNoContradictionIfAHookCouldNotRun(t *testing.T) {
	hook := file("Makefile.am", "dist-hook:\n\tsed -i s/main/one/ $(distdir)/main.c\n")
	const job = "[jobs.one]\ncommand = 'make'\n"
	script := program("maketgz", "#!/bin/sh\n")
	for name, c := range map[string]struct {
		code    item
		changed item
		recipe  string // whose job has made the archive
		want    Result
	}{
		"a hook without a build":           {hook, file("main.c", "int one;\n"), "", Unchecked},
		"a hook that has run":              {hook, file("main.c", "int one;\n"), Guessed, Contradicts},
		"a script that no job runs":        {script, file("main.c", "int one;\n"), Guessed, Unchecked},
		"a script beside a pinned recipe":  {script, file("main.c", "int one;\n"), OfCommit, Contradicts},
		"a gavel.toml that has not run":    {file("gavel.toml", job+"outputs = ['dist']"), file("main.c", "int one;\n"), "", Unchecked},
		"a gavel.toml that only tests":     {file("gavel.toml", job), file("main.c", "int one;\n"), "", Contradicts},
		"a hook that git archive skips":    {hook, file("main.c", "int one;\n"), OfCommit + withoutImage, Unchecked},
		"no hook":                          {file("Makefile.am", "# no dist-hook\n"), file("main.c", "int one;\n"), "", Contradicts},
		"notes that are named like one":    {file("release", "What is new\n"), file("main.c", "int one;\n"), "", Contradicts},
		"a hook, and a new execute bit":    {hook, program("main.c", "int one;\n"), "", Contradicts},
		"a hook, and a link in its place":  {hook, link("main.c", "test/main.c"), "", Contradicts},
		"a hook of another kind of packer": {file("hatch_build.py", ""), file("main.c", "int one;\n"), "", Contradicts},
	} {
		t.Run(name, func(t *testing.T) {
			items := with(sources, c.code)
			var built []string
			if c.recipe == Guessed { // it runs make dist
				built = []string{tarball(t, with(items, file("configure", "a\n")))}
			} else if c.recipe != "" {
				built = []string{tarball(t, items)}
			}
			expect(t, check(t, cloneOf(t, items...), tarball(t, with(items, c.changed)), c.recipe, built...), c.want, "main.c")
		})
	}
}

func TestATerminalGetsEachNameAndTheChangedFileFirst(t *testing.T) {
	committed := with(sources, program("release.sh", "#!/bin/sh\n"))
	items := with(committed, file("main.c", "int one;\n"), file("z_version.py", "version = 1\n"), file("min.js", strings.Repeat("x", 100_000)))
	for i := range 100 {
		items = with(items, file(fmt.Sprint("doc/page", i), strings.Repeat("a line\n", 1000)))
	}
	r := check(t, cloneOf(t, committed...), tarball(t, items), "")
	text := textOf(t, r)
	if first := strings.Index(text, "+++ "); !strings.HasPrefix(text[first:], "+++ published/main.c") || len(text) > 30_000 {
		t.Errorf("the report has %d bytes, and its diffs begin with %.40q", len(text), text[first:])
	}
	for _, want := range []string{"    doc/page99: ", "+version = 1\n", "the diffs of 101 files. --html", r.Files[0].Remaining[0].SHA256 + "  main.c\n"} {
		if !strings.Contains(text, want) {
			t.Errorf("the report lacks %q", want)
		}
	}
	var page strings.Builder
	must(t, r.HTML(&page))
	if lines := strings.Count(page.String(), "a line"); lines != 100_000 {
		t.Errorf("the page has %d lines of the new files", lines)
	}
}

func TestAJarIsUnsupportedUnlessAJobMakesIt(t *testing.T) {
	clone := cloneOf(t, sources...)
	jar := written(t, "tool.jar", zipOf([]item{file("Main.class", "code"), file("main.c", "a resource")}))
	r := check(t, clone, jar, "")
	expect(t, r, Unchecked)
	if text := textOf(t, r); !strings.Contains(text, "(jar)") || !strings.Contains(text, "unsupported") {
		t.Errorf("the report does not name the format:\n%s", text)
	}
	expect(t, check(t, clone, jar, OfCommit, jar), Accounted)
	expect(t, check(t, clone, written(t, "tool-1.gem", tarOf([]item{file("metadata.gz", "m"), file("data.tar.gz", "d")})), ""), Unchecked)
}

func TestAGoModulesZipIsComparedWithItsCommit(t *testing.T) {
	top := []item{file("go.mod", "module example.org/team/words/v2\n"), file("words.go", "package words\n"), file("LICENSE", "free\n"), file("run.sh", ""),
		file(".gitattributes", "words.go export-ignore\n")}
	sub := []item{file("go.mod", "module example.org/team/words/sub\n"), file("sub.go", "package sub\n")}
	vendored := file("vendor/example.org/x/x.go", "package x\n")
	clone := cloneOf(t, with(with(top, under("sub", sub)...), program("run.sh", ""), vendored, link("alias.go", "words.go"), link("x", "vendor/example.org/x"))...)
	const module = "example.org/team/words/v2@v2.0.0"
	for name, c := range map[string]struct {
		folder    string
		items     []item
		result    Result
		remaining []string
	}{
		"the top":                   {module, top, Accounted, nil},
		"a module in a directory":   {"example.org/team/words/sub@v1.0.0", with(sub, file("LICENSE", "free\n")), Accounted, nil},
		"a changed file":            {module, with(top, file("words.go", "package evil\n")), Contradicts, []string{"words.go"}},
		"an added file":             {module, with(top, file("init.go", "package words\n")), Unchecked, []string{"init.go"}},
		"a missing file":            {module, without(top, "words.go"), Unchecked, nil},
		"a file that go leaves out": {module, with(top, vendored), Unchecked, nil},
		"a file behind a link":      {module, with(top, file("x/x.go", "package x\n")), Unchecked, nil},
		"a missing licence":         {"example.org/team/words/sub@v1.0.0", sub, Unchecked, nil},
		"another module's name":     {"example.org/other/words/v2@v2.0.0", top, Unchecked, nil},
	} {
		t.Run(name, func(t *testing.T) {
			_, version, _ := strings.Cut(c.folder, "@")
			expect(t, check(t, clone, written(t, version+".zip", zipOf(under(c.folder, c.items))), ""), c.result, c.remaining...)
		})
	}
	for name, want := range map[string]Result{"v2.0.1.zip": Unchecked, "other-2.0.0.zip": Unchecked, "words-v2.0.0.zip": Accounted, "module.zip": Accounted} {
		expect(t, check(t, clone, written(t, name, zipOf(under(module, top))), ""), want)
	}
}

// The other commit stood far down in the report, and was missing if the tag had no such crate or the crate had moved.
func TestACrateFromAnotherCommitNamesItFirst(t *testing.T) {
	other := strings.Repeat("ab", 20)
	items := []item{file("Cargo.toml", "[package]\nname = 'tool'\nversion = '1.0.0'\n"), file("src/lib.rs", "")}
	clone := cloneOf(t, items...)
	report := func(clone, id, path string) *Report {
		info := file(".cargo_vcs_info.json", `{"git": {"sha1": "`+id+`"}, "path_in_vcs": "`+path+`"}`)
		return check(t, clone, written(t, "tool-1.0.0.crate", gzipped(tarOf(under("tool-1.0.0", with(items, info))))), "")
	}
	for _, r := range []*Report{report(clone, other, ""), report(clone, other, "moved"), report(cloneOf(t, file("README", "")), other, "")} {
		head, _, _ := strings.Cut(textOf(t, r), "\n\n")
		if r.Result == Accounted || !strings.Contains(head, "names the commit "+other[:12]+", and not "+r.Commit[:12]) || !strings.Contains(head, "--release "+other) {
			t.Errorf("the report begins with:\n%s", head)
		}
	}
	if r := report(clone, strings.TrimSpace(git(t, clone, "rev-parse", "HEAD")), ""); r.Files[0].OtherCommit != "" {
		t.Errorf("the tag's own commit is named:\n%s", textOf(t, r))
	}
}
