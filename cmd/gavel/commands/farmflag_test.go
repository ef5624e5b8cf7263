//go:build linux

package commands_test

import (
	"errors"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/commands"
	"gavel/cmd/gavel/connect"
	"gavel/internal/farmdir"
	"gavel/internal/testkit/files"
)

// newUser moves to a directory with a stopped farm, old, and names no farm.
func newUser(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, name := range []string{"HOME", "XDG_CONFIG_HOME", "XDG_DATA_HOME", "XDG_CACHE_HOME"} {
		t.Setenv(name, t.TempDir())
	}
	for _, name := range []string{"GAVEL_FARM", "GAVEL_KEY", "GAVEL_CLUSTER"} {
		t.Setenv(name, "")
	}
	files.Write(t, ".", map[string]string{"old/" + farmdir.LockName: "", "old/" + farmdir.NodesLockName: "", "src/a": "a", "copy/genesis": ""})
}

func gavel(t *testing.T, line string) (code int, said string) {
	var out strings.Builder
	code = commands.Run(t.Context(), strings.Fields(line), &out, &out)
	return code, out.String()
}

// Every command takes --farm, or its error says what to give in its place. Where --dir is unknown, the error names --farm.
func TestEveryCommandAnswersToFarm(t *testing.T) {
	newUser(t)
	otherFlags := map[string]string{"coordinator": "--config", "worker": "--endpoint", "worker join": "invitation", "witness": "--genesis", "credential-helper get": "request"}
	farmless := []string{"help", "logout", "manuals", "version", "keys new", "keys show", "treasurer folder", "worker rate"}
	otherDirs := []string{"audit", "audit export", "statement", "verify", "doctor", "worker", "worker join", "witness"} // no farm's
	queue := commands.Root().Commands()
	for len(queue) > 0 {
		c := queue[0]
		queue = append(queue[1:], c.Commands()...)
		path := strings.TrimPrefix(c.CommandPath(), "gavel ")
		farm, dir := c.Flag("farm"), c.Flag("dir")
		line, want := path+" --farm old", ""
		switch {
		case dir != nil && !slices.Contains(otherDirs, path):
			if farm == nil || dir.Value.Set("here") != nil || farm.Value.String() != "here" {
				t.Errorf("gavel %s takes a farm's --dir, and --farm is not the same", path)
			}
			continue
		case farm != nil && dir == nil:
			line, want = path+" --dir old", "--farm names the farm"
		case farm != nil:
			continue
		case otherFlags[path] != "":
			want = otherFlags[path]
		case c.HasSubCommands():
			want = "--farm belongs to a command"
		case slices.Contains(farmless, path), strings.HasPrefix(path, "lab "):
			want = "uses no farm"
		default:
			t.Errorf("gavel %s lacks --farm: add the flag, or add the command to farmless", path)
			continue
		}
		if code, said := gavel(t, line); code != client.ExitUsage || !strings.Contains(said, want) {
			t.Errorf("gavel %s: exit status %d, %q, want %q in it", line, code, said, want)
		}
	}
}

func TestMixUpsNameTheRightFlag(t *testing.T) {
	newUser(t)
	for line, says := range map[string]string{
		"status --url farm.example:7300":   "--farm names the farm",
		"download 1a2b3c4d --dir out":      "-o says where to write",
		"sumbit --farm old src -- make":    "did you mean `gavel submit`?",
		"status old":                       "write --farm old",
		"up old":                           "write --farm old",
		"down farm.example:7300":           "write --farm farm.example:7300",
		"up --farm farm.example:7300":      "--listen",
		"up --farm a --dir b":              "give only one",
		"audit --dir old":                  "give --farm old",
		"audit export -o new --dir old":    "give --farm old",
		"audit --dir src":                  "holds no copy of a log",
		"audit --farm copy":                "give --dir copy",
		"audit --cluster old":              "write --farm old in place of --cluster",
		"login --farm old":                 "is not a farm's address",
		"submit src -- make --farm old":    "write --farm before --",
		"submit src -q -- make --farm=old": "write --farm before --",
	} {
		if code, said := gavel(t, line); code != client.ExitUsage || !strings.Contains(said, says) {
			t.Errorf("gavel %s: exit status %d, %q, want %q in it", line, code, said, says)
		}
	}
	if code, said := gavel(t, "status --farm "+strings.Repeat("ab", 32)); code != client.ExitNoFarm || !strings.Contains(said, "and not its id") {
		t.Errorf("an id as --farm: exit status %d: %s", code, said)
	}
	if _, said := gavel(t, "submit --farm nowhere src -- make --farm old"); strings.Contains(said, "before --") {
		t.Errorf("gavel has its own --farm, but says: %s", said)
	}
}

// A build whose command got --farm has failed. The advice changes neither the status, nor the command, nor what -q prints.
func TestAFailureNamesAFarmAfterTheDashes(t *testing.T) {
	for line, advised := range map[string]bool{"-- make --farm old": true, "-q -- make --farm old": false, "-- make --farmer old": false} {
		var command []string
		c := &cobra.Command{Use: "submit", SilenceErrors: true, SilenceUsage: true, RunE: func(_ *cobra.Command, args []string) error {
			command = args
			return &cli.Exit{Code: client.ExitFailed}
		}}
		cli.FarmFlag(c, new(string))
		c.Flags().BoolP("quiet", "q", false, "")
		connect.ExplainFarmFlag(c)
		c.SetArgs(strings.Fields(line))
		exit, ok := errors.AsType[*cli.Exit](c.Execute())
		if !ok || exit.Code != client.ExitFailed || (exit.Err != nil) != advised || len(command) != 3 {
			t.Errorf("%s: the command is %q, and the error %v", line, command, exit)
		}
	}
}

// gavel up makes its farm where the other commands look for one.
func TestOneDefault(t *testing.T) {
	newUser(t)
	for variable, want := range map[string]string{"": "farm", "elsewhere": "elsewhere"} {
		t.Setenv(farmdir.FarmVariable, variable)
		files.Write(t, want, map[string]string{"mine": ""}) // so nothing starts
		if code, said := gavel(t, "up --listen 127.0.0.1:0"); code != client.ExitUsage || !strings.Contains(said, "gavel: "+want+" is not empty") {
			t.Errorf("with GAVEL_FARM=%s: exit status %d: %s", variable, code, said)
		}
		files.Write(t, want, map[string]string{"farm.json": "{}"})
		if got := farmdir.Named(""); got != want {
			t.Errorf("with GAVEL_FARM=%s the other commands use %q, want %q", variable, got, want)
		}
	}
	t.Setenv(farmdir.FarmVariable, "farm.example:7300")
	if code, said := gavel(t, "up"); code != client.ExitUsage || !strings.Contains(said, "GAVEL_FARM names the address") {
		t.Errorf("with an address: exit status %d: %s", code, said)
	}
}

// A script founds a farm in ./farm while GAVEL_FARM names another one.
func TestFoundingKeepsItsDefault(t *testing.T) {
	newUser(t)
	t.Setenv(farmdir.FarmVariable, "old")
	if code, said := gavel(t, "cluster init --listen 127.0.0.1:0"); code != client.ExitDone || !strings.Contains(said, "uses ./farm unless you give --farm") {
		t.Errorf("exit status %d: %s", code, said)
	}
	if code, said := gavel(t, "cluster init --listen 127.0.0.1:0 --farm new"); code != client.ExitDone || strings.Contains(said, "GAVEL_FARM") {
		t.Errorf("with --farm: exit status %d: %s", code, said)
	}
	for _, dir := range []farmdir.Dir{"farm", "new"} {
		if _, err := os.Stat(dir.Genesis()); err != nil {
			t.Error(err)
		}
	}
}
