package userinput_test

import (
	"bytes"
	"encoding/hex"
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"gavel/internal/base/userinput"
	"gavel/internal/testkit/userinputtest"
)

type place struct {
	Name string `json:"name"`
	Port int    `json:"port"`
}

type sample struct {
	Name   string            `json:"name"`
	Slots  uint              `json:"slots"`
	Grow   bool              `json:"grow"`
	Places []place           `json:"places"`
	Ends   []string          `json:"endpoints"`
	Labels map[string]string `json:"labels"`
}

const good = `{
  "name": "w1 — ü",
  "slots": 2,
  "grow": true,
  "places": [{"name": "a", "port": 1}],
  "endpoints": ["h:1"],
  "labels": {"a": "b"}
}
`

func read(raw []byte) (sample, error) {
	var s sample
	_, err := userinput.JSON(raw, &s, userinput.Options{})
	return s, err
}

func TestJSONAsPeopleSaveIt(t *testing.T) { userinputtest.Hold(t, userinputtest.JSONWays(good), read) }

func TestCleanTextIsNotCopied(t *testing.T) {
	raw := []byte(good)
	if text, err := userinput.Text(raw); err != nil || &text[0] != &raw[0] || len(text) != len(raw) {
		t.Errorf("%q, %v", text, err)
	}
}

// The error for each mistake has its line, its key, and what belongs there.
func TestJSONMistakes(t *testing.T) {
	for _, c := range []struct{ from, to, says string }{
		{`"slots": 2`, `"slots": "2"`, `line 3: "slots" is "2", want a whole number that is not negative, without quotes, point or exponent, such as 2`},
		{`"slots": 2`, `"slots": 2.5`, `line 3: "slots" is 2.5, want a whole number`},
		{`"slots": 2`, `"slots": -2`, `not negative`},
		{`"slots": 2`, `"slots": 2,5`, `a point`},
		{`"slots": 2`, `"slots": 02`, `line 3: `},
		{`"slots": 2`, `"slots": two`, `line 3: `},
		{`"slots": 2,`, `"slots": 2`, `line 4: reading its JSON: invalid character '"' after object key:value pair: a comma is missing`},
		{`"slots": 2,`, `"slots": 2;`, `commas between`},
		{`"slots": 2,`, `"slots": 2,,`, `one comma too many`},
		{`"slots":`, `slots:`, `keys must be in double quotes`},
		{`"slots":`, `"slots" =`, `a colon`},
		{`"slots":`, `"slosts":`, `line 3: it has a key "slosts", which is unknown to this version; did you mean slots?`},
		{`"slots":`, `"colour":`, `which is unknown to this version`},
		{`"slots":`, `"name":`, `line 3: it has the key "name" twice, first in line 2`},
		{`"slots":`, `"NAME":`, `line 3: it has the key "name" twice`},
		{`"w1 — ü"`, `7`, `line 2: "name" is 7, want text in quotes, such as "7"`},
		{`"w1 — ü"`, `"C:\Users"`, "line 2: reading its JSON: invalid escape sequence `\\U` in string: " + `write \\ for a \ in a text`},
		{`"w1 — ü"`, `"C:\new"`, `line 2: "name" is "C:\new", which has a control character: a \ in a path is written \\`},
		{`"w1 — ü"`, `"w1`, `closing quote is missing`},
		{`"w1 — ü"`, `w1`, `double quotes`},
		{`"w1 — ü"`, `"w1”`, `curly quotes`},
		{`"name": "w1 — ü"`, `"name”: "w1"`, `curly quotes`},
		{`"w1 — ü",`, `"“w1”",,`, `one comma too many`},
		{`true`, `True`, `JSON writes true`},
		{`true`, `yes`, `JSON writes true`},
		{`true`, `"true"`, `"grow" is "true", want true or false, without quotes`},
		{`["h:1"]`, `"h:1"`, `line 6: "endpoints" is "h:1", want a list of texts, such as ["h:1"]`},
		{`"port": 1`, `"prot": 1`, `line 5: "places[0]" has a key "prot", which is unknown to this version; did you mean port?`},
		{`"port": 1`, `"port": "x"`, `line 5: "places[0].port" is "x", want a whole number`},
		{`"port": 1`, `"port": 1, "port": 2`, `line 5: "places[0]" has the key "port" twice`},
		{`{"a": "b"}`, `{"a": "b", "a": "c"}`, `"labels" has the key "a" twice`},
		{`{"a": "b"}`, `["a"]`, `want an object`},
	} {
		text := strings.Replace(good, c.from, c.to, 1)
		if text == good {
			t.Fatalf("%s changes nothing", c.to)
		}
		if _, err := read([]byte(text)); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%s: %v, want %q in it", c.to, err, c.says)
		}
	}
	for raw, says := range map[string]string{"name: w1\nslots: 2\n": "want a JSON object", "[1]": "not a JSON object", "name;slots\nw1;2\n": "a spreadsheet", "name\tslots\nw1\t2\n": "a spreadsheet", "{;;\n\"name\": \"w1\";;\n};;\n": "a spreadsheet", "7": "not a JSON object"} {
		if _, err := read([]byte(raw)); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v", raw, err)
		}
	}
	if s, err := read([]byte(`{"Name":"x","places":null}`)); err != nil || s.Name != "x" {
		t.Errorf("capitals and null: %+v, %v", s, err)
	}
	for _, raw := range []string{`{"Name":"x"}`, `{"name":null}`} {
		if _, err := userinput.JSON([]byte(raw), new(sample), userinput.Options{ExactCase: true, NoNull: true}); err == nil {
			t.Errorf("%s is taken where that is strict", raw)
		}
	}
}

func TestLinesOfKeys(t *testing.T) {
	lines, err := userinput.JSON([]byte(good), new(sample), userinput.Options{})
	if err != nil || lines["slots"] != 3 || lines["places[0].port"] != 5 {
		t.Fatalf("%v, %v", lines, err)
	}
	if err := lines.Place(userinput.At("slots", "is %d, want 1", 2)); err.Error() != `line 3: "slots" is 2, want 1` {
		t.Error(err)
	}
	other := errors.New("other")
	if lines.Place(other) != other || lines.Place(nil) != nil {
		t.Error("other errors change")
	}
}

func TestSums(t *testing.T) {
	ab, cd := strings.Repeat("ab", 32), strings.Repeat("cd", 32)
	read := func(raw []byte) (map[string]string, error) {
		list, err := userinput.Sums(raw)
		out := map[string]string{}
		for _, s := range list {
			out[s.Path] = hex.EncodeToString(s.Digest[:])
		}
		return out, err
	}
	userinputtest.Hold(t, userinputtest.Ways(ab+"  bin/app\n"+cd+"  größe.txt\n"), read)
	want := map[string]string{"bin/app": ab, "b": cd}
	for what, text := range map[string]string{
		"sha256sum":     ab + "  bin/app\n" + cd + "  b\n",
		"binary":        ab + " *bin/app\n" + cd + " *./b\n",
		"capitals":      strings.ToUpper(ab) + "  ./bin/app\n" + cd + "  b\n",
		"tabs":          ab + "\tbin/app\n" + cd + "\tb\n",
		"BSD":           "SHA256 (bin/app) = " + ab + "\nSHA256 (b) = " + cd + "\n",
		"OpenSSL":       "SHA2-256(bin/app)= " + ab + "\nSHA256(b)= " + cd + "\n",
		"PowerShell":    "\nAlgorithm       Hash        Path\n---------       ----        ----\nSHA256          " + strings.ToUpper(ab) + "       bin\\app\nSHA256 " + cd + "   b \n\n",
		"twice, alike":  ab + "  bin/app\n" + cd + "  b\n" + cd + "  b\n",
		"with comments": "# release 1\n" + ab + "  bin/app\n" + cd + "  b\n",
	} {
		if got, err := read([]byte(text)); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s: %v, %v", what, got, err)
		}
	}
	if got, err := read([]byte(`\` + ab + `  a\\b\nc`)); err != nil || got["a\\b\nc"] != ab {
		t.Errorf("an escaped name: %q, %v", got, err)
	}
	for text, says := range map[string]string{
		ab + ";bin/app":           "a spreadsheet",
		`"bin/app","` + ab + `"`:  "a spreadsheet",
		ab + ab + "  app":         "SHA-512",
		"SHA512 (app) = " + ab:    "SHA512",
		ab[:32] + "  app":         "MD5",
		ab[:60] + "  app":         "60 hex digits, want 64",
		"\n" + ab:                 "line 2",
		"app":                     "sha256sum",
		ab + "  b\n" + cd + "  b": "line 2: \"b\" has another digest than in line 1",
	} {
		if got, err := read([]byte(text)); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v, %v, want %q", text, got, err, says)
		}
	}
}

func TestDuration(t *testing.T) {
	for text, want := range map[string]time.Duration{
		"1d": 24 * time.Hour, "1d12h": 36 * time.Hour, "2w": 14 * 24 * time.Hour, "10m": 10 * time.Minute, "1h30m": 90 * time.Minute,
		" 10min ": 10 * time.Minute, "2Days": 48 * time.Hour, "30D": 720 * time.Hour, "1H": time.Hour, "0": 0, "-5s": -5 * time.Second, "1hour5minutes": 65 * time.Minute, "100ms": 100 * time.Millisecond, ".5h": 30 * time.Minute, "10000d": 240000 * time.Hour,
	} {
		if got, err := userinput.Duration(text); err != nil || got != want {
			t.Errorf("%q: %v, %v, want %v", text, got, err, want)
		}
	}
	for text, says := range map[string]string{"": "such as", "10": "10 has no unit", "1M": "is not a unit", "soon": "such as", "d": "such as", "1.5d": "36h", "30 d": "no unit", "1,5h": "no unit", "1:30": "unit", "99999999d": "longer than", "200000d": "longer than", "106751d24h": "longer than"} {
		if got, err := userinput.Duration(text); err == nil || !strings.Contains(err.Error(), says) {
			t.Errorf("%q: %v, %v, want %q", text, got, err, says)
		}
	}
}

func TestNearest(t *testing.T) {
	known := []string{"submit", "status", "logs", "max-price", "output", "up", "audit", "account"}
	for word, want := range map[string]string{
		"sumbit": "submit", "Submit": "submit", "log": "logs", "max_price": "max-price", "maxprice": "max-price", "ouput": "output", "stat": "status", "outputs": "output",
		"colour": "", "": "", "x": "", "submit-it": "submit", strings.Repeat("a", 1000): "", "acount": "account",
	} {
		if got := userinput.Nearest(word, known); got != want {
			t.Errorf("%q: %q, want %q", word, got, want)
		}
	}
}

func TestChoice(t *testing.T) {
	for want, known := range map[string][]string{"a, b or c": {"a", "b", "c"}, "a": {"a"}, "": nil} {
		if got := userinput.Choice(known); got != want {
			t.Errorf("%q: %q, want %q", known, got, want)
		}
	}
}

func FuzzText(f *testing.F) {
	for _, w := range userinputtest.JSONWays(good) {
		f.Add(w.Raw)
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		text, err := userinput.Text(raw)
		if err != nil {
			if text != nil || !errors.Is(err, userinput.ErrNotText) {
				t.Fatalf("%q, %v", text, err)
			}
			return
		}
		if bytes.ContainsAny(text, "\r\x00") || len(text) > 2*len(raw) {
			t.Fatalf("%q is no clean text", text)
		}
	})
}

func FuzzJSON(f *testing.F) {
	for _, w := range userinputtest.JSONWays(good) {
		f.Add(w.Raw)
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		if _, err := read(raw); err != nil && len(err.Error()) > 2000 {
			t.Fatalf("a sentence of %d bytes", len(err.Error()))
		}
	})
}

func FuzzSums(f *testing.F) {
	f.Add([]byte(strings.Repeat("ab", 32) + "  app\n"))
	f.Add([]byte("SHA256 (app) = " + strings.Repeat("ab", 32)))
	f.Fuzz(func(t *testing.T, raw []byte) {
		list, err := userinput.Sums(raw)
		for _, s := range list {
			if err != nil || s.Path == "" {
				t.Fatalf("%q, %v", s.Path, err)
			}
		}
	})
}

func FuzzDuration(f *testing.F) {
	f.Add("1d12h")
	f.Fuzz(func(t *testing.T, text string) {
		if want, err := time.ParseDuration(text); err == nil {
			if got, err := userinput.Duration(text); err != nil && !errors.Is(err, userinput.ErrTooLong) || err == nil && got != want {
				t.Fatalf("%q: %v, %v, Go says %v", text, got, err, want)
			}
		}
	})
}
