package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
)

// module has a package of each kind. Each value is the body of a test, or the text after it.
var module = map[string]string{
	"pure":    `t.Run("part", func(*testing.T) {}) }; func TestOther(t *testing.T) { t.Skip("this test needs wings: it has none")`,
	"child":   `exec.Command("true").Run()`,
	"farm":    `if signal.Ignored(os.Interrupt) { t.Error("Ctrl-C would not end this test") } }; func TestOther(t *testing.T) { t.Skip("this test is slow: wait")`,
	"wrong":   `t.Error("the wrong sum") }; func TestOther(t *testing.T) { t.Log("a passed test's words")`,
	"crash":   `t.Log("the last words"); go panic("boom"); select {}`,
	"broken":  `missing()`,
	"late":    `}; func TestMain(m *testing.M) { m.Run(); if flag.Lookup("test.list").Value.String() == "" { os.Exit(3) }`,
	"nothing": `}; func TestMain(m *testing.M) { if flag.Parse(); flag.Lookup("test.list").Value.String() != "" { m.Run() }`,
}

func inModule(t *testing.T) {
	longtest.Slow(t)
	t.Chdir(t.TempDir())
	tree := map[string]string{"go.mod": "module gavel\n\ngo 1.27\n"}
	for name, body := range module {
		tree[name+"/a_test.go"] = `package a; import ("flag"; "os"; "os/exec"; "os/signal"; "testing"); var _ = []any{flag.Parse, os.Exit, exec.Command, signal.Ignored}; func TestOne(t *testing.T) { ` + body + " }"
	}
	files.Write(t, ".", tree)
}

func runTests(t *testing.T, farms string, patterns ...string) (string, error) {
	var out strings.Builder
	r := &runner{goCommand: "go", farmPatterns: farms, outputDir: "bin", report: newReport(&out)}
	err := r.run(t.Context(), patterns)
	return out.String(), err
}

func TestOnlyAPackageThatStartsNoProgramIsCached(t *testing.T) {
	inModule(t)
	var out string
	for range 2 {
		var err error
		if out, err = runTests(t, "./farm", "./pure", "./child", "./farm"); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	}
	for _, want := range []string{
		"ok\tgavel/pure\t(cached)\n", "ok\tgavel/farm.TestOne\t",
		"Passed: 3 tests and 1 subtests, in 3 programs. Go's cache has answered for 1 of the programs.\n",
		"Skipped: 1, because the test is slow.\n", "Skipped: 1, because the test needs wings.\n",
	} {
		if !strings.Contains(out, want) {
			t.Errorf("the second run does not print %q:\n%s", want, out)
		}
	}
	if list, err := os.ReadFile(filepath.Join("bin", "skipped")); string(list) != "is slow\tgavel/farm.TestOther\nneeds wings\tgavel/pure.TestOther\n" {
		t.Errorf("the list has %q (%v)", list, err)
	}
}

func TestEachKindOfFailureFailsTheRun(t *testing.T) {
	inModule(t)
	for _, c := range []struct{ farms, pattern, says string }{
		{"", "./wrong", "the wrong sum"}, {"./wrong", "./wrong", "the wrong sum"},
		{"", "./crash", "boom"}, {"./crash", "./crash", "the last words"},
		{"", "./broken", "undefined: missing"}, {"./broken", "./broken", ""},
		{"", "./nothing", "FAIL\tgavel/nothing"}, {"./nothing", "./nothing", ""},
		{"./late", "./late", "exit status 3"},
		{"", "./absent", ""},
	} {
		out, err := runTests(t, c.farms, "./pure", c.pattern)
		if err == nil || !strings.Contains(out, c.says) || strings.Contains(out, "a passed test's words") {
			t.Errorf("%+v: the run ends with %v, and prints:\n%s", c, err, out)
		}
	}
}
