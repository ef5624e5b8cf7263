package published

import (
	"slices"
	"strings"
	"testing"
)

var (
	oldCopy = under("legacy", []item{file("Makefile", "all:\n"), file("main.c", "old\n"), file("a.c", "old\n"), file("b.c", "old\n"), file("c.c", "old\n")})
	project = with(oldCopy, file("Makefile", "all:\n"), file("README", "words\n"), file("src/main.c", "new\n"), file("tests/t.c", "test\n"))
)

// An installer drops the top folder, so an archive of the folder legacy once installed that old copy with status 0.
func TestAPartOfTheCommitIsNotTheRelease(t *testing.T) {
	clone := cloneOf(t, project...)
	for name, c := range map[string]struct {
		items []item
		names string
	}{
		"one folder":              {oldCopy, `only the folder "legacy/"`},
		"one folder and a README": {with(oldCopy, file("README", "words\n")), `"src/main.c"`},
		"no sources":              {without(project, "src/main.c"), `"src/"`},
		"no build file":           {without(project, "Makefile"), `"Makefile"`},
		"the smaller half":        {slices.Concat(oldCopy[:1], project[len(oldCopy):]), `"legacy/a.c"`},
	} {
		for _, items := range [][]item{c.items, under("words-1.0.0", c.items)} {
			for _, published := range []string{written(t, "words.tar.gz", gzipped(tarOf(items))), written(t, "words.zip", zipOf(items))} {
				r := check(t, clone, published, "")
				if text := textOf(t, r); r.Result != Unchecked || !strings.Contains(text, c.names) {
					t.Errorf("%s:\n%s", name, text)
				}
			}
		}
	}
	expect(t, check(t, clone, written(t, "words.jar", zipOf(oldCopy)), ""), Unchecked)
	expect(t, check(t, clone, tarball(t, without(project, "tests/t.c")), ""), Accounted)
}

func TestAnArchiveMayLackWhatGitArchiveLeavesOut(t *testing.T) {
	clone := cloneOf(t, with(project, file(".gitattributes", "/legacy export-ignore\n"))...)
	addSubmodule(t, clone, cloneOf(t, file("lib.c", "int lib;\n")))
	expect(t, check(t, clone, written(t, "words.tar", []byte(git(t, clone, "archive", "--prefix=words/", "v1"))), ""), Accounted)
}

func TestAJobConfirmsAPartOnlyUnderItsOwnName(t *testing.T) {
	clone := cloneOf(t, project...)
	built := written(t, "legacy.tar", tarOf(oldCopy))
	expect(t, check(t, clone, built, OfCommit, built), Accounted)
	expect(t, check(t, clone, written(t, "words.tar", tarOf(oldCopy)), OfCommit, built), Unchecked)
	expect(t, check(t, clone, written(t, "legacy.tar", tarOf(oldCopy[1:])), OfCommit, built), Unchecked)
}

func TestAFixtureIsNotThePackage(t *testing.T) {
	honest := []item{file("package.json", `{"name": "words", "version": "1.0.0"}`), file("index.js", "real\n")}
	mock := []item{file("package.json", `{"name": "mock", "version": "1.0.0"}`), file("index.js", "mock\n")}
	clone := cloneOf(t, slices.Concat(under("packages/words", honest), under("packages/words/samples/mock", mock))...)
	packed := func(items []item) string {
		return written(t, "words-1.0.0.tgz", gzipped(tarOf(under("package", items))))
	}
	expect(t, check(t, clone, packed(honest), ""), Accounted)
	expect(t, check(t, clone, packed(mock), ""), Unchecked)
	expect(t, check(t, clone, packed(mock), OfCommit, packed(honest)), Unchecked)
}

func TestAPackageHasTheCodeThatItsBuildGenerates(t *testing.T) {
	committed := []item{file("package.json", `{"name": "words", "version": "1.0.0"}`)}
	generated := with(committed, file("dist/index.js", "a\n"), file("dist/strict.js", "b\n"))
	packed := func(items []item) string {
		return written(t, "words-1.0.0.tgz", gzipped(tarOf(under("package", items))))
	}
	clone := cloneOf(t, committed...)
	expect(t, check(t, clone, packed(generated), OfCommit, packed(generated)), Accounted)
	expect(t, check(t, clone, packed(without(generated, "dist/strict.js")), OfCommit, packed(generated)), Unchecked)
}
