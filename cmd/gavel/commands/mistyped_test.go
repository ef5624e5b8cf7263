//go:build linux

package commands_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/cmd/gavel/builds"
	"gavel/cmd/gavel/commands"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/testkit/farmfiles"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/userinputtest"
	"gavel/raftfsm/build"
)

// The error for a mistyped word names the one that was probably meant.
func TestMistypedWords(t *testing.T) {
	for line, says := range map[string]string{
		"sumbit --output app . -- make":            "unknown command \"sumbit\" for \"gavel\"; did you mean `gavel submit`?",
		"log":                                      "did you mean `gavel logs`?",
		"Status":                                   "did you mean `gavel status`?",
		"build . -- make":                          "did you mean `gavel submit`?",
		"destroy":                                  "The commands of gavel are ",
		"pool crate burst --lane batch":            "did you mean `gavel pool create`?",
		"image ls":                                 "did you mean `gavel image list`?",
		"keys generate alice":                      "did you mean `gavel keys new`?",
		"cluster stauts":                           "did you mean `gavel cluster status`?",
		"worker rm worker-1":                       "did you mean `gavel worker remove`?",
		"pool frobnicate":                          "The commands of gavel pool are create, list, set, show, verify",
		"submit --ouput app . -- make":             "unknown flag: --ouput; did you mean --output?",
		"submit --max_price 3 . -- make":           "unknown flag: --max_price; did you mean --max-price?",
		"submit -output app . -- make":             "did you mean --output?",
		"submit --colour . -- make":                "unknown flag: --colour\n",
		"submit —output app . -- make":             `"—output" begins with a long dash; some editors make one from two hyphens. Type --output`,
		"submit --timeout 10 --output a . -- make": "10 has no unit",
		"rebuild toolchain 1.26.8":                 "did you mean `gavel rebuild gotoolchain`?",
	} {
		if code, _, said := farmtest.Call(t.Context(), strings.Fields(line)...); code != client.ExitUsage || !strings.Contains(said, says) {
			t.Errorf("gavel %s: exit status %d, %q, want %q in it", line, code, said, says)
		}
	}
	// After -- nothing is gavel's.
	if _, _, said := farmtest.Call(t.Context(), "submit", "--farm", "nowhere", "--output", "a", t.TempDir(), "--", "sh", "—output"); strings.Contains(said, "long dash") {
		t.Error(said)
	}
}

// Every flag that takes a duration takes days.
func TestDurationsInDays(t *testing.T) {
	root := commands.Root()
	for _, c := range []struct{ command, flag string }{{"submit", "timeout"}, {"rebuild deb", "timeout"}, {"rebuild gotoolchain", "timeout"}, {"pool create", "period"}, {"pool create", "epoch"}} {
		found, _, err := root.Find(strings.Fields(c.command))
		if err != nil {
			t.Fatal(err)
		}
		if err := found.Flags().Set(c.flag, "1d"); err != nil {
			t.Errorf("%s --%s 1d: %v", c.command, c.flag, err)
		}
		if got, err := found.Flags().GetDuration(c.flag); err != nil && !strings.Contains(err.Error(), "trying to get") || err == nil && got != 24*time.Hour {
			t.Errorf("%s --%s 1d: %v, %v", c.command, c.flag, got, err)
		}
		if got := found.Flags().Lookup(c.flag).Value.String(); got != "24h0m0s" {
			t.Errorf("%s --%s 1d is %s", c.command, c.flag, got)
		}
	}
}

// A farm's own files are looked into and edited too.
func TestFarmFilesAsPeopleSaveThem(t *testing.T) {
	dir := farmfiles.New(t, filepath.Join(t.TempDir(), "farm"))
	sample := func(name string) string {
		raw, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		return string(raw)
	}
	save := func(name string, raw []byte) {
		if err := os.WriteFile(name, raw, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	userinputtest.Hold(t, userinputtest.JSONWays(sample(dir.Settings())), func(raw []byte) (*newfarm.Settings, error) {
		save(dir.Settings(), raw)
		return newfarm.ReadSettings(dir)
	})
	userinputtest.Hold(t, userinputtest.JSONWays(sample(dir.File())), func(raw []byte) (*farmdir.File, error) {
		save(dir.File(), raw)
		return dir.Read()
	})
	save(dir.Settings(), []byte(`{"coordinators":1,"of a later version":[{}],"workers":2}`))
	if s, err := newfarm.ReadSettings(dir); err != nil || s.Workers != 2 {
		t.Errorf("settings of a later version: %+v, %v", s, err)
	}
}

// Publishers give a whole list of digests, which was made in another directory than that of
// the build.
func TestExpectTakesLists(t *testing.T) {
	ab, cd := strings.Repeat("ab", 32), strings.Repeat("cd", 32)
	name := filepath.Join(t.TempDir(), "SHA256SUMS")
	read := func(outputs ...string) func(raw []byte) ([]build.Expected, error) {
		return func(raw []byte) ([]build.Expected, error) {
			if err := os.WriteFile(name, raw, 0o600); err != nil {
				t.Fatal(err)
			}
			return builds.ParseExpect([]string{name}, outputs)
		}
	}
	good := ab + "  app\n" + cd + "  lib/x\n" + cd + "  another\n"
	userinputtest.Hold(t, userinputtest.Ways(good), read("bin/app", "lib"))
	for what, text := range map[string]string{
		"capitals": strings.ToUpper(ab) + " *./app\n" + cd + "  ./lib/x\n", "BSD": "SHA256 (app) = " + ab + "\nSHA256 (lib/x) = " + cd + "\n",
	} {
		got, err := read("bin/app", "lib")([]byte(text))
		if err != nil || len(got) != 2 || got[0].Path != "bin/app" || got[0].Digest[0] != 0xab || got[1].Path != "lib/x" {
			t.Errorf("%s: %v, %v", what, got, err)
		}
	}
	for _, c := range []struct {
		outputs []string
		says    string
	}{{[]string{"tool"}, "the file lists none of the build's outputs (tool). It lists 3 other files"}, {[]string{"a/app", "b/app"}, "matches several outputs, a/app, b/app"}} {
		if got, err := read(c.outputs...)([]byte(good)); err == nil || !strings.Contains(err.Error(), c.says) {
			t.Errorf("%v: %v, %v, want %q", c.outputs, got, err, c.says)
		}
	}
	if got, err := builds.ParseExpect([]string{"app=SHA256:" + strings.ToUpper(ab)}, []string{"app"}); err != nil || len(got) != 1 || got[0].Digest[0] != 0xab {
		t.Errorf("capitals on the command line: %v, %v", got, err)
	}
}
