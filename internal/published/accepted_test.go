package published

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"strings"
	"testing"
)

// listOf returns the lines of sha256sum for some items. A link gets the digest of its target's name.
func listOf(items ...item) (list string) {
	for _, i := range items {
		list += fmt.Sprintf("%x  %s\n", sha256.Sum256([]byte(i.text)), i.name)
	}
	return list
}

func checkAccepting(t *testing.T, clone, published, list string, outputs ...string) *Report {
	t.Helper()
	l, err := Open(t.Context(), clone, "v1", []string{published})
	must(t, err)
	defer l.Close()
	l.Accepted, err = parseAccepted([]byte(list))
	must(t, err)
	for _, local := range outputs {
		must(t, l.Offer(t.Context(), Output{Job: "pack", Path: "tool-1.tar.gz", Placed: "tool-1.tar.gz", Local: local}))
	}
	r, err := l.Report()
	must(t, err)
	return r
}

func TestTheReportsOwnListClearsExactlyThoseBytes(t *testing.T) {
	clone := cloneOf(t, sources...)
	honest := with(sources, program("configure", "a\n"), file("b c.h", "b\n"), file("main.c", "int main;\r\n"))
	text := textOf(t, check(t, clone, tarball(t, honest), ""))
	list := text[strings.Index(text, "# After"):]
	r := checkAccepting(t, clone, tarball(t, honest), list)
	expect(t, r, Accounted)
	if r.Files[0].Accepted != 3 || !strings.Contains(textOf(t, r), "the 3 that you accept") {
		t.Errorf("the report does not count them:\n%s", textOf(t, r))
	}
	expect(t, checkAccepting(t, clone, tarball(t, honest), listOf(under("tool-1", honest)...)), Accounted)
	r = checkAccepting(t, clone, tarball(t, with(honest, program("configure", "b\n"))), list)
	expect(t, r, Unchecked, "configure")
	if !strings.Contains(textOf(t, r), "Your list has this path with other bytes") {
		t.Errorf("the report does not say that the file has changed:\n%s", textOf(t, r))
	}
	expect(t, checkAccepting(t, clone, tarball(t, with(honest, program("other", "a\n"))), list), Unchecked, "other")
}

func TestAListClearsOnlyRegularMembersOfStatus2(t *testing.T) {
	clone := cloneOf(t, sources...)
	for name, c := range map[string]struct {
		added  item
		result Result
	}{
		"a changed file":     {file("main.c", "int evil;\n"), Contradicts},
		"a new execute bit":  {program("main.c", "int main;\n"), Contradicts},
		"a link":             {link("alias.c", "main.c"), Unchecked},
		"an empty directory": {folder("plugins"), Unchecked},
	} {
		t.Run(name, func(t *testing.T) {
			path := strings.TrimSuffix(c.added.name, "/")
			list := listOf(c.added) + strings.Repeat("0", 64) + "  " + path
			expect(t, checkAccepting(t, clone, tarball(t, with(sources, c.added)), list), c.result, path)
		})
	}
	generated := program("config.h", "a\n")
	built := tarball(t, with(sources, file("config.h", "a\n")))
	expect(t, checkAccepting(t, clone, tarball(t, with(sources, generated)), listOf(generated), built), Unchecked, "config.h")
	expect(t, checkAccepting(t, clone, tarball(t, []item{sources[1], generated}), listOf(generated, sources[0])), Unchecked)
}

func TestAListIsReadAsPeopleSaveIt(t *testing.T) {
	sum := strings.Repeat("ab", 32)
	got, err := parseAccepted([]byte("\ufeff# read by Mia\r\n\r\n" + strings.ToUpper(sum) + " *./a b\r\n  \\" + sum + `  c\nd` + "\r\n"))
	if want := (Accepted{{"a b", sum}: true, {"c\nd", sum}: true}); err != nil || !maps.Equal(got, want) {
		t.Errorf("got %v (%v)", got, err)
	}
	for _, line := range []string{"configure", sum, sum[:40] + "  configure", "SHA256 (configure) = " + sum} {
		if _, err := parseAccepted([]byte("\n" + line)); err == nil || !strings.Contains(err.Error(), "line 2") {
			t.Errorf("%q gives the error %v", line, err)
		}
	}
}

func FuzzParseAccepted(f *testing.F) {
	f.Add(listOf(sources...))
	f.Fuzz(func(t *testing.T, text string) {
		list, _ := parseAccepted([]byte(text))
		for entry := range list {
			if len(entry.sum) != 64 || entry.path == "" {
				t.Errorf("%q has the entry %q", text, entry)
			}
		}
	})
}
