package csvcells

import (
	"bytes"
	"encoding/csv"
	"strings"
	"testing"
)

func TestTextMarksWhatASpreadsheetWouldConvert(t *testing.T) {
	for _, s := range []string{"=1+1", "+49", "-rf", "@here", "\tx", "007", "1e5", "2026-12-01", ".5", "TRUE", "march-1", "Dec26", "'quoted"} {
		if got := Text(s); got != "'"+s {
			t.Errorf("%q is written as %q", s, got)
		}
	}
	for _, s := range []string{"", "alice", "worker-1", "maria", "truest", "Åsa", "XX00 1234 5678", "a=b; c", `say "hi"`} {
		if got := Text(s); got != s {
			t.Errorf("%q is written as %q", s, got)
		}
	}
	if got := Text("a;=1+1;b"); got != "a;'=1+1;b" {
		t.Errorf("a formula behind a semicolon is written as %q", got)
	}
}

// The reference a;=1+1;b gave a formula in a spreadsheet that splits at semicolons.
func FuzzNoSeparatorGivesAFormula(f *testing.F) {
	for _, s := range []string{"a;=1+1;b", "a\t+1", "a -1", "a,@x", "a|=1", `a;"=1"`, "a; =1", "a\n=1", "a\r=1", "=1;=2;=3", "a;'=1", "a;;=1"} {
		f.Add(s)
	}
	f.Fuzz(func(t *testing.T, s string) {
		var line bytes.Buffer
		if err := csv.NewWriter(&line).WriteAll([][]string{{"first", Text(s), "last"}}); err != nil {
			t.Fatal(err)
		}
		for _, cell := range strings.FieldsFunc(line.String(), func(r rune) bool { return strings.ContainsRune(",;\t |\r\n", r) }) {
			if strings.IndexAny(strings.TrimLeft(cell, `"`), "=+-@") == 0 {
				t.Errorf("%q gives the cell %q", s, cell)
			}
		}
		if old := WithoutInnerMarks(Text(s)); old != s && old != "'"+s {
			t.Errorf("%q is %q without its inner marks", s, old)
		}
	})
}
