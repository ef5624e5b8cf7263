package tree

import (
	"strings"
	"testing"
)

func TestNamesOnOtherSystems(t *testing.T) {
	for _, c := range []struct{ paths, target, refusedOn string }{
		{"a/b,a/.c,console,a/nullable,a b", "../b", ""},
		{"a/Makefile,A/makefile", "", "darwin windows"},
		{`a\b`, "", "windows"}, {"C:", "", "windows"}, {"a:stream", "", "windows"}, {"a?", "", "windows"}, {"a\n", "", "windows"},
		{"a./b", "", "windows"}, {"a ", "", "windows"}, {"a/NUL", "", "windows"}, {"com1/a", "", "windows"},
		{"a", `..\..\secret`, "windows"}, {"a", "C:/secret", "windows"},
	} {
		var es []Entry
		for p := range strings.SplitSeq(c.paths, ",") {
			es = append(es, Entry{Path: p, Target: c.target})
		}
		for _, system := range []string{"linux", "darwin", "windows"} {
			if err := checkNames(system, es); (err != nil) != strings.Contains(c.refusedOn, system) {
				t.Errorf("%q -> %q on %s: %v", c.paths, c.target, system, err)
			}
		}
	}
}
