package deb

import (
	"strings"
	"testing"
)

// bookworm-proposed-updates was taken for an addition to bookworm-proposed.
func TestSuiteThatAnotherAddsTo(t *testing.T) {
	for suite, want := range map[string]string{
		"bookworm": "bookworm", "bookworm-updates": "bookworm", "bookworm-proposed-updates": "bookworm", "oldstable-proposed-updates": "oldstable",
		"bookworm-security": "bookworm", "buster/updates": "buster", "bookworm-backports": "bookworm", "bullseye-backports-sloppy": "bullseye",
		"noble-proposed": "noble", "-updates": "-updates",
	} {
		if got := baseOf(suite); got != want {
			t.Errorf("%s adds to %s, want %s", suite, got, want)
		}
	}
	if _, suite, err := origin(" x | 1 | http://security.example buster/updates/main amd64 Packages\n", "1"); err != nil || suite != "buster/updates" {
		t.Errorf("%q, %v", suite, err)
	}
}

func TestPickMirror(t *testing.T) {
	for list, want := range map[string]string{
		"":                         "",
		"# http://a.example\n\n":   "",
		"http://a.example/debian/": "http://a.example/debian/",
		"http://a.example\nhttp://b.example\tpriority:2\nhttp://c.example priority:1\n":                                "http://c.example",
		"http://a.example\ttype:index priority:1\nhttp://b.example\tcomponent:main\nhttps://c.example\tlang:en\n":      "https://c.example",
		"http://arm.example\tarch:arm64 priority:1\nhttp://both.example\tarch:arm64 arch:amd64\nhttp://last.example\n": "http://both.example",
		"ftp://a.example\ntor+http://b.example\ncopy:/srv/debian\n":                                                    "",
	} {
		if got := pickMirror(list, "amd64"); got != want {
			t.Errorf("of %q: %q, want %q", list, got, want)
		}
	}
}

func FuzzPickMirror(f *testing.F) {
	f.Add("# x\nhttp://a.example\tpriority:1 arch:amd64\nfile:/srv type:deb\n", "amd64")
	f.Add("http:\npriority:9", "")
	f.Fuzz(func(t *testing.T, list, architecture string) {
		got := pickMirror(list, architecture)
		if got != "" && (!strings.Contains(list, got) || len(strings.Fields(got)) != 1 || !strings.HasPrefix(got, "http") && !strings.HasPrefix(got, "file:")) {
			t.Errorf("%q of %q", got, list)
		}
	})
}

func TestComplaintIsOneLine(t *testing.T) {
	for said, want := range map[string]string{
		"Ign:1 x\nE: Failed to fetch x  404\nE: Some index files failed to download.\nReading package lists...\n": "Failed to fetch x  404",
		"W: odd\nlast words\n\n": "last words",
		"":                       "it printed no reason",
	} {
		if got := failureReason(said); got != want {
			t.Errorf("of %q: %q, want %q", said, got, want)
		}
	}
}

// A source that had left the archive ended the command with all that apt had printed.
func TestDepartedSource(t *testing.T) {
	const madison = ` foo | 1.0-1 | http://archive.example/debian bookworm/main amd64 Packages
 foo | 1.0-2 | http://archive.example/debian bookworm/main Sources
 foo-ng | 1.0-1 | http://archive.example/debian bookworm/main Sources
`
	has := versions(madison, "foo", "Sources")
	err := sourceGoneError(&Package{Source: "foo", SourceVersion: "1.0-1"}, has)
	if len(has) != 1 || !strings.Contains(err.Error(), "no source foo 1.0-1, only 1.0-2; rebuild") || !strings.Contains(err.Error(), "keeps old source packages") || strings.Contains(err.Error(), "\n") {
		t.Errorf("%q: %v", has, err)
	}
}
