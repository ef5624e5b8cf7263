package display

import (
	"strconv"
	"strings"
	"testing"
	"unicode/utf8"

	gavelv1 "gavel/api/gavel/v1"
)

func TestReason(t *testing.T) {
	for _, c := range []struct{ verdict, said, want string }{
		{"failed", ",", "all gave up"},
		{"agreed", "full", "all gave up"},
		{"failed", "full,,full,full", `all gave up. Worker w0 and 2 others gave up: "full"`},
		{"unverified", "a\"\n\x1b[2Jb", `all gave up. Worker w0 gave up: "a' [2Jb"`},
		{"failed", "##vso[a]##[b]::c", `all gave up. Worker w0 gave up: "## vso[a]## [b]: :c"`},
		{"failed", "a,b,c,d,e", `all gave up. Worker w0 gave up: "a". Worker w1 gave up: "b". Worker w2 gave up: "c". The build's page has 2 more reasons`},
	} {
		b := &gavelv1.Build{Verdict: c.verdict, Reason: "all gave up"}
		for i, text := range strings.Split(c.said, ",") {
			b.Attempts = append(b.Attempts, &gavelv1.Attempt{Worker: "w" + strconv.Itoa(i), GaveUp: text})
		}
		if got := GaveUpReason(b); got != c.want {
			t.Errorf("%q gives\n%s, want\n%s", c.said, got, c.want)
		}
	}
}

func TestALongReasonKeepsItsCause(t *testing.T) {
	if got := GaveUpLine("starting: " + strings.Repeat("ü", 1000) + ": no space"); !strings.HasPrefix(got, "starting") || !strings.HasSuffix(got, "no space") {
		t.Error(got)
	}
}

func FuzzLine(f *testing.F) {
	for _, seed := range []string{"a\n::error::b", ":::::", "###[error]", "\xff\x1b[0K\r\u202e\"", strings.Repeat("é ", MaxBytes)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, text string) {
		got := GaveUpLine(text)
		hidden := strings.ContainsFunc(got, func(r rune) bool { return !strconv.IsPrint(r) || r == '"' })
		command := strings.Contains(got, "::") || strings.Contains(got, "##[")
		if len(got) > MaxBytes || !utf8.ValidString(got) || hidden || command || GaveUpLine(got) != got {
			t.Errorf("%q becomes %q", text, got)
		}
	})
}
