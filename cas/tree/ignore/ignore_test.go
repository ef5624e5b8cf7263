package ignore

import (
	"encoding/binary"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"
	"unicode/utf16"

	"gavel/internal/testkit/longtest"
)

// What git check-ignore answers, for a checkout without git at hand; the oracle is
// TestGitIgnoresTheSame. A path with a slash behind it is a directory.
func TestPatterns(t *testing.T) {
	for _, c := range []struct{ file, ignored, not string }{
		{"a", "a a/ x/a", "ab b x/ab"},
		{"/a", "a a/", "x/a"},
		{"a/", "a/ x/a/", "a x/a"},
		{"x/a", "x/a x/a/", "a y/x/a"},
		{"*.o", "m.o x/m.o .o", "m.c m.o.c"},
		{"/*.o", "m.o", "x/m.o"},
		{"x/*", "x/a x/b/", "x/a/b a"},
		{"**/a", "a x/a x/y/a", "ab"},
		{"x/**", "x/a x/y/a", "x/ a"},
		{"x/**/a", "x/a x/y/a x/y/z/a", "a x/b"},
		{"x**/a", "xa x/a xy/a x/y/a", "a yx/a"}, // as git has it, whatever its manual says
		{"x/y**z/a", "x/yz/a x/y-z/a", "x/a x/y/z/a"},
		{"?", "a x/b", "ab é"}, // é is two bytes
		{"[a-c]", "a b c", "d -"},
		{"[!a-c]", "d -", "a b"},
		{"[]a]", "] a", "b"},
		{"[[:digit:]x]", "1 x", "a :"},
		{"[a-", "", "a [a-"},
		{"[[:none:]]", "", "a ["},
		{`\*`, "*", "a"},
		{`\#a`, "#a", "a"},
		{`\!a`, "!a", "a"},
		{"#a", "", "a #a"},
		{`a\`, "", `a a\`},
		{"*\n!a", "b", "a"},
		{"!a\n*", "a b", ""},
		{"a\r\nb\r\n", "a b", "c"},
		{"\ufeffa\nb", "a b", "c"},
		{"a  \t\nb  ", "b", "a"}, // a tabulator is part of the name
		{"/", "", "a a/"},
		{"", "", "a"},
	} {
		r := (*Rules)(nil).Below(".", Parse([]byte(c.file)))
		for _, list := range []struct {
			paths string
			want  bool
		}{{c.ignored, true}, {c.not, false}} {
			for p := range strings.FieldsSeq(list.paths) {
				path, dir := strings.CutSuffix(p, "/")
				if got := r.Ignored(path, dir); got != list.want {
					t.Errorf("%q: %q ignored %v, want %v", c.file, p, got, list.want)
				}
			}
		}
	}
	if r := (*Rules)(nil).Below(".", Parse([]byte(`a\ `+"  \n"))); !r.Ignored("a ", false) || r.Ignored("a", false) {
		t.Error("a space behind a backslash does not count")
	}
}

// The nearest file that names a path decides, and names only what is below it.
func TestFilesBelowOthers(t *testing.T) {
	top := (*Rules)(nil).Below(".", Parse([]byte("*.log\n/only\nx/y/no")))
	x := top.Below("x", Parse([]byte("!keep.log\n/only\ny/too")))
	for path, want := range map[string]bool{"a.log": true, "x/a.log": true, "x/keep.log": false, "x/y/keep.log": false, "only": true, "x/only": true, "x/y/only": false, "x/y/no": true, "x/y/too": true, "xy/too": false} {
		if got := x.Ignored(path, false); got != want {
			t.Errorf("%q ignored %v, want %v", path, got, want)
		}
	}
	if top.Ignored("keep.log", false) != true || (*Rules)(nil).Ignored("a", false) {
		t.Error("the rules above were changed, or none ignore something")
	}
}

// Somebody who writes ".env # mine" means .env, though git takes it for a longer name.
func TestParseMeant(t *testing.T) {
	const file = "# all\n./docs\n.env # mine\n\t*.key\t# keys\n  \\#a\nb\\ \n*.log\n!./keep.log\t \nC#/x\nd \\#1\n"
	meant, _, err := ParseMeant([]byte(file))
	if err != nil {
		t.Fatal(err)
	}
	git, people := (*Rules)(nil).Below(".", Parse([]byte(file))), (*Rules)(nil).Below(".", meant)
	for path, want := range map[string][2]bool{ // as git has it, and as people mean it
		"docs": {false, true}, "x/docs": {false, false}, ".env": {false, true}, "a.key": {false, true}, "#a": {false, true}, "b ": {true, true},
		"keep.log": {true, false}, "C#/x": {true, true}, "d #1": {true, true}, "d": {false, false}, "all": {false, false},
	} {
		if got := [2]bool{git.Ignored(path, false), people.Ignored(path, false)}; got != want {
			t.Errorf("%q ignored %v, want %v", path, got, want)
		}
	}
}

// Each of these lines was once taken literally, and what it was to keep back was uploaded.
func TestLinesThatGitReadsInAnotherWay(t *testing.T) {
	for _, c := range []struct{ line, ignored, not, doubt string }{
		{`"dist/"`, "dist/ x/dist/", "dist", ""},
		{`'*.key',`, "a.key x/a.key", "a", ""},
		{"“secret.txt”", "secret.txt", "a", ""},
		{`!"a"`, "", "a", ""},
		{`"./out"`, "out", "x/out", ""},
		{`build\out`, "build/out", "out x/build/out", ""},
		{`build\`, "build/ x/build/", "build", ""},
		{`.\secrets\*.pem`, "secrets/a.pem", "x/secrets/a.pem", ""},
		{`src\\out`, "src/out", "out", ""},
		{`\.env`, ".env x/.env", "env", ""},
		{`a[\]b]c`, "a]c abc", "a/c", ""},
		{`dist\*`, "dist*", "dist/a", "write / between"},
		{`C:\work\out`, "", "out work/out", "begins with a drive"},
		{"# Schl\xfcssel", "", "Schlüssel", ""},
	} {
		patterns, doubts, err := ParseMeant([]byte("\n" + c.line + "\n"))
		if err != nil {
			t.Fatal(err)
		}
		r := (*Rules)(nil).Below(".", patterns)
		for _, list := range []struct {
			paths string
			want  bool
		}{{c.ignored, true}, {c.not, false}} {
			for p := range strings.FieldsSeq(list.paths) {
				path, dir := strings.CutSuffix(p, "/")
				if got := r.Ignored(path, dir); got != list.want {
					t.Errorf("%q: %q ignored %v, want %v", c.line, p, got, list.want)
				}
			}
		}
		if (c.doubt == "") != (len(doubts) == 0) || c.doubt != "" && (doubts[0].Line != 2 || !strings.Contains(doubts[0].Cause, c.doubt)) {
			t.Errorf("%q: doubts %v, want %q", c.line, doubts, c.doubt)
		}
	}
}

// Only a line that names the file itself asks for it.
func TestAsked(t *testing.T) {
	r := (*Rules)(nil).Below(".", Parse([]byte("!/x/a\n!*.pem\n!dir/\nb\n"))).Below("x", Parse([]byte("!c")))
	for path, want := range map[string]bool{"x/a": true, "a": false, "k.pem": false, "dir": false, "b": false, "x/y/c": true, "c": false} {
		if got := r.Asked(path); got != want {
			t.Errorf("%q asked for %v, want %v", path, got, want)
		}
	}
}

// A pattern in a code page was once read as Windows-1252, and so a file that it named in another code page was uploaded.
func TestPatternInACodePageIsRefusedButStoredBuildsKeepTheirReading(t *testing.T) {
	for line, names := range map[string][]string{"Schl\xfcssel*": {"Schlüssel.txt", "Schl\xfcssel"}, "'\x80\x81.txt'": {"€\u0081.txt"}} {
		content := []byte("# f\xfcr mich\n" + line + "\n")
		if p, _, err := ParseMeant(content); p != nil || err == nil || !strings.HasPrefix(err.Error(), "line 2, ") || !strings.Contains(err.Error(), "save the file as UTF-8") {
			t.Errorf("%q: %v, %v", line, p, err)
		}
		stored, err := ParseStored(content)
		r := (*Rules)(nil).Below(".", stored)
		for _, name := range names {
			if err != nil || !r.Ignored(name, false) || r.Ignored("Schl.txt", false) {
				t.Errorf("%q of a stored build does not name just %q: %v", line, name, err)
			}
		}
	}
}

// PowerShell's > writes UTF-16.
func TestUTF16(t *testing.T) {
	for _, order := range []binary.AppendByteOrder{binary.LittleEndian, binary.BigEndian} {
		var content []byte
		for _, unit := range utf16.Encode([]rune("\ufeff.env\r\nSchlüssel*\r\n")) {
			content = order.AppendUint16(content, unit)
		}
		if r := (*Rules)(nil).Below(".", Parse(content)); !r.Ignored(".env", false) || !r.Ignored("Schlüssel.txt", false) || r.Ignored("a", false) {
			t.Errorf("%v: not read", order)
		}
	}
}

// Where other matchers try every way one after the other, this ends.
func TestManyStars(t *testing.T) {
	begun := time.Now()
	for _, file := range []string{strings.Repeat("*a", 100) + "b", "x/" + strings.Repeat("**/a", 100) + "/b"} {
		if r := (*Rules)(nil).Below(".", Parse([]byte(file))); r.Ignored("x/"+strings.Repeat("a/a", 500), false) {
			t.Errorf("%.10q… matches", file)
		}
	}
	if took := time.Since(begun); took > longtest.Timeout(time.Minute) {
		t.Errorf("it took %v", took)
	}
}

// naive is the meaning of * and ? in a name without slashes, written down plainly.
func naive(pattern, name string) bool {
	if pattern == "" {
		return name == ""
	}
	if pattern[0] == '*' {
		return naive(pattern[1:], name) || name != "" && naive(pattern, name[1:])
	}
	return name != "" && (pattern[0] == '?' || pattern[0] == name[0]) && naive(pattern[1:], name[1:])
}

func FuzzPatterns(f *testing.F) {
	for _, s := range []string{"a", "*.o\n!a.o", "x/**/[!a-z]\\ ", "[[:alpha:]-]", "\xff\xfea\x00", "**", "a*b?c"} {
		f.Add(s, "x/y/a.o")
	}
	f.Fuzz(func(t *testing.T, file, path string) {
		if len(file) > 200 || len(path) > 200 {
			return
		}
		r := (*Rules)(nil).Below(".", Parse([]byte(file)))
		if r.Ignored(path, false) && !r.Ignored(path, true) && !strings.Contains(file, "!") {
			t.Errorf("%q names the file %q and not the directory", file, path)
		}
		// A name whose every byte is escaped is that name.
		name := path[strings.LastIndexByte(path, '/')+1:]
		var escaped strings.Builder
		for _, c := range []byte(name) {
			escaped.WriteString(`\` + string(rune(c)))
		}
		if name != "" && !strings.ContainsAny(name, "\n\r") && isASCII(name) && !(*Rules)(nil).Below(".", Parse([]byte(escaped.String()))).Ignored(path, false) {
			t.Errorf("%q does not name %q", escaped.String(), path)
		}
		line, _, _ := strings.Cut(file, "\n")
		if plain := "x" + line; len(plain) < 12 && isASCII(plain) && !strings.ContainsAny(plain, "/[\\ \r") && name != "" {
			g := compile(plain)
			if got, want := g.match("x"+name), naive(plain, "x"+name); got != want {
				t.Errorf("%q names %q: %v, want %v", plain, "x"+name, got, want)
			}
		}
	})
}

func TestClassesAreThoseOfPOSIX(t *testing.T) {
	for name := range strings.FieldsSeq("alnum alpha blank cntrl digit graph lower print punct space upper xdigit") {
		text := "[[:" + name + ":]]"
		g, posix := compile(text), regexp.MustCompile(text)
		for c := range 256 {
			one := string([]byte{byte(c)})
			if got, want := g.match(one), one != "/" && posix.MatchString(one); got != want {
				t.Errorf("%s names %q: %v, want %v", text, one, got, want)
			}
		}
	}
}

func isASCII(s string) bool {
	return !slices.ContainsFunc([]byte(s), func(b byte) bool { return b >= 0x80 })
}
