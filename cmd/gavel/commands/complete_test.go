//go:build linux

package commands_test

import (
	"runtime"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
)

// completions returns what a shell gets when TAB is pressed after args, without descriptions,
// and the directive.
func completions(t *testing.T, args ...string) (words []string, directive string) {
	t.Helper()
	code, out, stderr := farmtest.Call(t.Context(), append([]string{cobra.ShellCompRequestCmd}, args...)...)
	if code != client.ExitDone || strings.Count(stderr, "\n") > 1 {
		t.Errorf("completing %q: exit status %d, it says %q", args, code, stderr)
	}
	lines := strings.Split(strings.TrimSpace(out), "\n")
	for _, line := range lines[:len(lines)-1] {
		word, _, _ := strings.Cut(line, "\t")
		words = append(words, word)
	}
	return words, lines[len(lines)-1]
}

const (
	noFiles = ":4"
	dirs    = ":16"
	anyFile = ":0"
	goesOn  = ":6" // more may follow without a blank, and no file
)

// Values of flags that take one of a few are offered, and files only where a file is meant.
func TestCompletionWithoutFarm(t *testing.T) {
	t.Setenv("GAVEL_FARM", "")
	t.Chdir(t.TempDir())
	for _, c := range []struct {
		args      string // with blanks between; the last is what is being typed
		offers    string
		directive string
	}{
		{"up --sandbox ", "native docker oci", goesOn},
		{"up --sandbox native,", "native,docker native,oci", goesOn},
		{"worker --sandbox ", "native docker oci", noFiles},
		{"up --treasury ", "keep burn smooth", noFiles},
		{"up --dir ", "", dirs},
		{"up --log-format ", "text json", noFiles},
		{"worker --log-level ", "debug info warn error", noFiles},
		{"coordinator --log-file ", "", anyFile},
		{"worker remove ", "", noFiles},
		{"builds ", "", noFiles},
		{"up ", "", noFiles},
		{"submit --vary=clock,o", "clock,order", goesOn},
		{"submit --timeout ", "", noFiles},
		{"submit --key ", "", anyFile},
		{"submit ", "", dirs},
		{"init ", "", dirs},
		{"submit --pool ", "", noFiles},
		{"submit --image ", "", noFiles},
		{"status ", "", noFiles},
		{"diff ", "", anyFile},
		{"pool create p --lane ", "spot house batch lease lottery rate", noFiles},
		{"pool create p --pricing ", "vcg uniform uniform-last gsp first", noFiles},
		{"pool create p --rule ", "all-pay winner-pays", noFiles},
		{"keys new k --algorithm ", "ed25519 ecdsa-p256", noFiles},
		{"lab compare --mechanism vcg,tull", "vcg,tullock", goesOn},
		{"verify bundle", "", anyFile},
	} {
		words, directive := completions(t, strings.Split(c.args, " ")...)
		if strings.Join(words, " ") != c.offers || directive != c.directive {
			t.Errorf("gavel %s<TAB>: %q and %s, want %q and %s", c.args, words, directive, c.offers, c.directive)
		}
	}
}

func TestCompletionOffersJobsWithoutAFarm(t *testing.T) {
	t.Setenv("GAVEL_FARM", "")
	t.Chdir(t.TempDir())
	files.Write(t, ".", map[string]string{"gavel.toml": "[jobs.lint]\ncommand = 'true'\n[jobs.test]\nmatrix = { cc = ['gcc', 'clang'] }\ncommand = 'echo {matrix.cc}'\n"})
	for _, command := range []string{"logs", "status", "download", "cancel", "explain", "wait", "run"} {
		if words, directive := completions(t, command, "te"); strings.Join(words, " ") != "test/gcc test/clang" || directive != noFiles {
			t.Errorf("gavel %s te<TAB>: %q and %s", command, words, directive)
		}
	}
}

// The test of the promise runs tens of thousands of commands in one process.
func TestACommandThatHasEndedKeepsNoMemory(t *testing.T) {
	heapAfter := func(commands int) int64 {
		for range commands {
			if code, _, stderr := farmtest.Call(t.Context(), "version"); code != client.ExitDone {
				t.Fatalf("exit status %d: %s", code, stderr)
			}
		}
		runtime.GC()
		var stats runtime.MemStats
		runtime.ReadMemStats(&stats)
		return int64(stats.HeapAlloc)
	}
	before := heapAfter(1)
	if kept := heapAfter(100) - before; kept > 2<<20 {
		t.Errorf("100 commands keep %d bytes", kept)
	}
}
