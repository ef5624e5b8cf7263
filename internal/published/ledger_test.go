package published

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

var sources = []item{
	file("main.c", "int main;\n"), file("test/main.c", "int mock;\n"), program("run.sh", "#!/bin/sh\n"),
	file("doc/guide", "read me\n"), link("README", "doc/guide"), link("manual", "doc"), file(".gitignore", "/dist\n"),
}

func TestMembersAreMatchedByPath(t *testing.T) {
	clone := cloneOf(t, sources...)
	for name, c := range map[string]struct {
		items     []item
		result    Result
		remaining []string
	}{
		"honest":                {sources, Accounted, nil},
		"a file is left out":    {without(sources, "run.sh"), Accounted, nil},
		"a link as its target":  {with(sources, file("README", "read me\n")), Accounted, nil},
		"a linked directory":    {with(without(sources, "manual"), file("manual/guide", "read me\n")), Accounted, nil},
		"the mock stands in":    {with(sources, file("main.c", "int mock;\n")), Contradicts, []string{"main.c"}},
		"a link to the mock":    {with(sources, link("main.c", "test/main.c")), Contradicts, []string{"main.c"}},
		"another target":        {with(sources, link("README", "main.c")), Contradicts, []string{"README"}},
		"a new execute bit":     {with(sources, program("main.c", "int main;\n")), Contradicts, []string{"main.c"}},
		"a copy under a name":   {with(sources, file("copy.c", "int main;\n")), Unchecked, []string{"copy.c"}},
		"an empty directory":    {with(sources, folder("plugins")), Unchecked, []string{"plugins"}},
		"an archive in it":      {with(sources, file("in.tar", string(tarOf(sources)))), Unchecked, []string{"in.tar"}},
		"a name by case, twice": {with(sources, file("MAIN.c", "int main;\n")), Contradicts, []string{"MAIN.c"}},
		"no file":               {[]item{folder("doc")}, Unchecked, nil},
	} {
		t.Run(name, func(t *testing.T) { expect(t, check(t, clone, tarball(t, c.items), ""), c.result, c.remaining...) })
	}
}

func TestOneBuiltArchiveClearsMembers(t *testing.T) {
	clone := cloneOf(t, sources...)
	honest := with(sources, file("configure", "a\n"), file("config.h", "b\n"))
	built := written(t, "other-name.zip", zipOf(under("tool-2", honest)))
	planted, other := tarball(t, with(honest, file("m4/x.m4", "x\n"))), tarball(t, with(honest, file("configure", "c\n")))
	expect(t, check(t, clone, tarball(t, honest), Guessed, built), Accounted)
	expect(t, check(t, clone, planted, Guessed, built), Unchecked, "m4/x.m4")
	expect(t, check(t, clone, planted, OfCommit, built), Unchecked, "m4/x.m4")
	built = tarball(t, honest) // only an archive of the published name convicts
	expect(t, check(t, clone, planted, OfCommit, built), Contradicts, "m4/x.m4")
	expect(t, check(t, clone, planted, OfCommit+withoutImage, built), Unchecked, "m4/x.m4")
	expect(t, check(t, clone, other, OfCommit+withoutImage, built), Unchecked, "configure")
	expect(t, check(t, clone, other, Guessed, built), Unchecked, "configure")
	expect(t, check(t, clone, other, OfReader, built), Contradicts, "configure")
	expect(t, check(t, clone, tarball(t, with(honest, file("main.c", "evil\n"))), Guessed, built), Contradicts, "main.c")

	first, second := tarball(t, without(honest, "configure")), tarball(t, without(honest, "config.h"))
	expect(t, check(t, clone, tarball(t, honest), OfCommit, first, second), Contradicts, "configure")

	onlyPacks := tarball(t, sources)
	expect(t, check(t, clone, tarball(t, with(sources, file("setup.js", "x\n"))), Guessed, onlyPacks), Unchecked, "setup.js")
}

func TestARecipeThatMakesNoSuchArchiveConvictsNothing(t *testing.T) {
	published := tarball(t, with(sources, file("VERSION", "1\n")))
	for _, recipe := range []string{OfCommit, OfReader} {
		expect(t, check(t, cloneOf(t, sources...), published, recipe, written(t, "program", []byte("code"))), Unchecked, "VERSION")
	}
}

// The honest tarballs of xz have translations that gettext has merged anew.
func TestMakeDistMayRewriteTranslations(t *testing.T) {
	items := with(sources, file("Makefile.am", "SUBDIRS = po\n"), file("po/de.po", "old\n"))
	clone, dist := cloneOf(t, items...), with(items, file("configure", "a\n"))
	merged := tarball(t, with(dist, file("po/de.po", "new\n")))
	expect(t, check(t, clone, merged, ""), Unchecked, "configure", "po/de.po")
	expect(t, check(t, clone, merged, OfCommit, tarball(t, dist)), Contradicts, "po/de.po")
	expect(t, check(t, clone, tarball(t, with(items, file("po/de.po", "new\n"))), ""), Contradicts, "po/de.po")
}

func TestPlainFiles(t *testing.T) {
	clone := cloneOf(t, sources...)
	app := written(t, "app", []byte("one\n"))
	expect(t, check(t, clone, written(t, "run.sh", []byte("#!/bin/sh\n")), ""), Accounted)
	expect(t, check(t, clone, written(t, "run.sh", []byte("evil\n")), ""), Contradicts, "run.sh")
	expect(t, check(t, clone, app, OfCommit, app), Accounted)
	expect(t, check(t, clone, app, OfCommit, written(t, "app", []byte("two\n"))), Contradicts, "app")
	expect(t, check(t, clone, app, OfCommit, written(t, "another", []byte("one\n"))), Unchecked, "app")
}

func TestAttributesCountAndNoFilterRuns(t *testing.T) {
	items := []item{
		file(".gitattributes", "*.bat eol=crlf\nid export-subst\nrefs export-subst\n* filter=own\n"),
		file("a.bat", "one\n"), file("id", "$Format:%H$\n"), file("refs", "tags: $Format:%D$\nend\n"),
	}
	clone := cloneOf(t, items...)
	ran := filepath.Join(t.TempDir(), "ran")
	git(t, clone, "config", "filter.own.smudge", "touch "+ran)
	honest := with(items, file("a.bat", "one\r\n"), file("id", git(t, clone, "rev-parse", "v1")))
	expect(t, check(t, clone, tarball(t, honest), ""), Accounted)
	expect(t, check(t, clone, tarball(t, with(honest, file("refs", "tags: tag: v1\nend\n"))), ""), Accounted)
	expect(t, check(t, clone, tarball(t, with(honest, file("refs", "tags: HEAD -> main, tag: v1\nend\n"))), ""), Unchecked, "refs")
	expect(t, check(t, clone, tarball(t, with(honest, file("refs", "tags: tag: v1\nevil\n"))), ""), Contradicts, "refs")
	expect(t, check(t, clone, tarball(t, with(honest, file("id", strings.Repeat("0", 40)+"\n"))), ""), Contradicts, "id")
	if _, err := os.Stat(ran); err == nil {
		t.Error("a filter of the clone has run")
	}
}

func TestExportSubstDescribesTheGivenTag(t *testing.T) {
	items := with(sources, file(".gitattributes", "version export-subst\n"), file("version", "$Format:%(describe)$\n"))
	clone := cloneOf(t, items...)
	git(t, clone, "commit", "--allow-empty", "-qm", "two")
	git(t, clone, "tag", "-f", "-a", "-m", "the release", "v1")
	expect(t, check(t, clone, tarball(t, with(items, file("version", "v1\n"))), ""), Accounted)
	expect(t, check(t, clone, tarball(t, with(items, file("version", "v2\n"))), ""), Unchecked, "version")
}

func TestSubmodulesAndLFSCountIfTheCloneHasThem(t *testing.T) {
	sum := fmt.Sprintf("%x", sha256.Sum256([]byte("large")))
	clone := cloneOf(t, file(".gitattributes", "data filter=lfs\n"), file("data", "version https://git-lfs.github.com/spec/v1\noid sha256:"+sum+"\nsize 5\n"))
	sub := cloneOf(t, file("lib.c", "int lib;\n"))
	git(t, clone, "update-index", "--add", "--cacheinfo", "160000,"+strings.TrimSpace(git(t, sub, "rev-parse", "v1"))+",sub")
	git(t, clone, "commit", "-qm", "two")
	git(t, clone, "tag", "-f", "v1")
	honest := tarball(t, []item{file("data", "large"), file("sub/lib.c", "int lib;\n")})
	expect(t, check(t, clone, honest, ""), Unchecked, "data", "sub/lib.c")

	must(t, os.Rename(sub, filepath.Join(clone, "sub")))
	objects := filepath.Join(clone, ".git/lfs/objects", sum[:2], sum[2:4])
	must(t, os.MkdirAll(objects, 0o755))
	must(t, os.WriteFile(filepath.Join(objects, sum), []byte("large"), 0o644))
	expect(t, check(t, clone, honest, ""), Accounted)
	expect(t, check(t, clone, tarball(t, []item{file("data", "other"), file("sub/lib.c", "int bad;\n")}), ""), Contradicts, "data", "sub/lib.c")
}

func TestAReleaseMayBeACommit(t *testing.T) {
	clone := cloneOf(t, sources...)
	id := strings.TrimSpace(git(t, clone, "rev-parse", "v1"))
	l, err := Open(t.Context(), clone, id[:10], []string{tarball(t, sources)})
	must(t, err)
	defer l.Close()
	if l.Release.Commit != id || l.Accounts[0].Remains() {
		t.Errorf("got commit %s, and remaining members %v", l.Release.Commit, l.Accounts[0].left)
	}
	if _, err := findRelease(t.Context(), clone, "HEAD"); err == nil {
		t.Error("HEAD counts as a release")
	}
}

// npm removes the first part of each path, so it would install the fixture as the package.
func TestAPackageNeedsOneTopFolder(t *testing.T) {
	items := []item{file("index.js", "real\n"), file("test/index.js", "mock\n"), file("test/package.json", `{"name": "a", "version": "1.0.0"}`)}
	expect(t, check(t, cloneOf(t, items...), written(t, "a-1.0.0.tgz", gzipped(tarOf(items))), ""), Contradicts)
}

func TestTheReportIsWholeAndStaysText(t *testing.T) {
	clone := cloneOf(t, sources...)
	built := with(sources, file("m4/z.m4", "tool\n"))
	items := with(built, file("m4/z.m4", "<script>\x1b[2J\n"), file("zz/planted.m4", "x\n"), file("a\n<b>", "x\n"))
	for i := range 50 {
		items = with(items, file(fmt.Sprint("aux/helper", i), "x\n"))
	}
	r := check(t, clone, tarball(t, without(items, "run.sh")), Guessed, tarball(t, built))
	text := textOf(t, r)
	head, _, _ := strings.Cut(text, "\n\n")
	if !strings.Contains(head, "zz/planted.m4") || !strings.Contains(head, "m4/z.m4") {
		t.Errorf("the first lines lack a macro:\n%s", head)
	}
	for _, want := range []string{"    aux/helper49: ", "-tool\n+<script>\\x1b[2J\n", "in ./: run.sh", `"a\n<b>"`} {
		if !strings.Contains(text, want) {
			t.Errorf("the report lacks %q:\n%s", want, text)
		}
	}
	var page strings.Builder
	must(t, r.HTML(&page))
	if html := page.String(); strings.Contains(html, "<script>") || strings.Contains(html, "<b>") || !strings.Contains(html, "&lt;script&gt;") {
		t.Errorf("the page has a package's markup:\n%s", html)
	}
}

func TestASecondPassChecksTheDigest(t *testing.T) {
	published := tarball(t, sources)
	l, err := Open(t.Context(), cloneOf(t, sources...), "v1", []string{published})
	must(t, err)
	defer l.Close()
	listed := l.Accounts[0].listing
	if content, _ := listed.Read("run.sh"); string(content) != "#!/bin/sh\n" {
		t.Errorf("got %q", content)
	}
	must(t, os.Rename(tarball(t, with(sources, file("main.c", "int evil;\n"))), published))
	if listed.load([]string{"main.c"}) == nil {
		t.Error("the second pass has taken other bytes")
	}
}

func TestAChecksumFileGetsAdvice(t *testing.T) {
	clone := cloneOf(t, sources...)
	for name, notes := range map[string]int{"SHA256SUMS": 1, "app.tar.gz.asc": 1, "app": 0} {
		r := check(t, clone, written(t, name, []byte("text\n")), "")
		expect(t, r, Unchecked, name)
		if got := r.Files[0].Notes; len(got) != notes {
			t.Errorf("%s has the notes %q, and not %d", name, got, notes)
		}
	}
}
