package lastlogerrors

import (
	"slices"
	"strings"
	"testing"
)

// Each error stands in the middle of a long log, after lines that only look like one.
func TestTheErrorIsFound(t *testing.T) {
	noise := strings.Repeat("a.c:3:5: warning: unused variable 'error' [-Wunused-variable]\n    3 | int error;\n", 200)
	const harmless, logged = "open x.toml: No such file or directory\n# FAIL: 0\n", "error: as expected\nValueError: as expected\n"
	frames := strings.Repeat("  File \"a.py\", line 3, in f\n    f()\n", 20)
	for name, c := range map[string]struct{ log, want string }{
		"gcc":        {logged + "a.c: In function 'f':\n\x1b[01m\x1b[Ka.c:9:2:\x1b[m\x1b[K \x1b[01;31merror: \x1b[mno x\n" + noise + "a.c:99:1: error: later", "In function|no x"},
		"clang":      {"a.c:1:10: fatal error: 'b.h' file not found", "b.h"},
		"ld":         {"ld: a.o: in function `main':\na.c:(.text+0x5): undefined reference to `f'\n" + noise + "collect2: error: ld returned 1", "main|reference to `f'"},
		"googletest": {logged + "[ RUN      ] A.B\na.cc:8: Failure\nWhich is: 1496\n[  FAILED  ] A.B", "A.B|1496"},
		"go build":   {"# a\n./a.go:3:2: undefined: x", "undefined: x"},
		"go test":    {logged + "--- FAIL: TestA (0.00s)\n    a_test.go:8: got 1496", "TestA|1496"},
		"go test -v": {"=== RUN   TestA\n=== RUN   TestA/x\n    a_test.go:8: got 1496\n" + strings.Repeat("=== RUN   TestA/y\n    a_test.go:7: fine\n", 30) + "--- FAIL: TestA (0.00s)\n    --- FAIL: TestA/x (0.00s)", "1496|TestA/x"},
		"pytest":     {logged + "    def test_a():\n>       assert total() == 1497\nE       assert 1496 == 1497", "test_a|1496"},
		"unittest":   {logged + "FAIL: test_a (a.T.test_a)\n-----\nTraceback (most recent call last):\n" + frames + "AssertionError: 1496 != 1497\nKeyError: 1", "test_a|1496"},
		"python":     {"Traceback (most recent call last):\n" + frames + "KeyError: 'x'", "a.py|KeyError"},
		"rustc":      {"error[E0425]: cannot find value `x`\n --> src/a.rs:2:5", "E0425|a.rs:2"},
		"cargo test": {"test a ... FAILED\n" + noise + "---- a stdout ----\nthread 'a' panicked at src/a.rs:2:5:\n  left: 1496", "a stdout|1496"},
		"javac":      {"A.java:3: error: cannot find symbol\n  symbol: variable x", "A.java|variable x"},
		"a script":   {"run.sh: 4: protoc: not found", "protoc"},
	} {
		var f Finder
		for piece := range slices.Chunk([]byte(harmless+noise+c.log+"\n"+noise+"the end"), 7) {
			f.Write(piece)
		}
		lines, text := f.Lines(), ""
		for _, l := range lines {
			text += l.Text + "\n"
		}
		for want := range strings.SplitSeq(c.want+"|the end", "|") {
			if !strings.Contains(text, want) || strings.Contains(text, "x.toml") || len(lines) > 2*MaxLines {
				t.Errorf("%s: want %q in few lines:\n%s", name, want, text)
			}
		}
	}
}

func TestALogWithoutAnErrorShowsItsEnd(t *testing.T) {
	got := In([]byte(strings.Repeat("0 failed, 0 errors\n", 99) + "last"))
	if len(got) != MaxLines+1 || got[0].Text != "… 88 lines" || got[MaxLines].Text != "last" || slices.ContainsFunc(got, IsError) {
		t.Errorf("got %v", got)
	}
}

func TestKindsAreFoundAsByAPlainSearchWithoutACopy(t *testing.T) {
	for _, k := range kinds {
		for _, line := range []string{k.has, k.has[1:], k.has[:len(k.has)-1], "É " + strings.ToUpper(k.has) + "!", k.has[:1] + k.has} {
			var set uint64
			if n := testing.AllocsPerRun(1, func() { set = kindsIn(line) }); n > 0 {
				t.Errorf("%q takes %.0f allocations", line, n)
			}
			for i, other := range kinds {
				if want := strings.Contains(strings.ToLower(line), other.has); (set&(1<<i) != 0) != want {
					t.Errorf("%q in %q: want %t", other.has, line, want)
				}
			}
		}
	}
}
