//go:build linux

package commands_test

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/commands"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
)

// keyless are the commands that take --farm and need no key.
var keyless = []string{
	"credential-helper store", "credential-helper erase", // they read only the farm's addresses
	"down",                                                                            // it signals a process
	"up", "demo", "cluster init", "cluster join", "cluster prepare", "cluster accept", // they write a farm's directory
	"restore", "cluster recover", // they sign with the admin's key, and speak to no farm
	"ci login",    // it makes its key
	"keys export", // it reads the farm's id from the genesis, or from what gavel login remembered
}

// notCalled stands for the arguments of a command that the test does not call.
const notCalled = "-"

// speaking are the commands that speak to a farm, each with arguments that it needs. src is a
// project, and own a key.
var speaking = map[string]string{
	"submit": "--output out src -- make", "quote": "--output out src -- make", "init": "--output out src", "wait": "ab12", "status": "", "builds": "", "logs": "ab12",
	"download": "ab12 -o new", "cancel": "ab12", "diff": "ab12", "explain": "", "flaky": "", "confirm": "", "proxy": "", "login": "--web",
	"bazel": notCalled, // it needs the program bazel, and has statuses of its own
	"run":   "--file src/gavel.toml", "release": "", "verify": "own.pub", "prove": "own.pub",
	"recall": "--worker worker-1", "audit": "", "statement": "", "audit export": "-o new", "challenge": notCalled, // it first reads a statement
	"rebuild": "1a2b3c4d", "rebuild deb": notCalled, "rebuild gotoolchain": notCalled, // they first download what others published
	"account": "", "account grant": "alice 1", "account mint": "alice 1", "account burn": "alice 1", "account admit": "acme own.pub", "account open": "alice",
	"account deposit": "alice 1 --reference r", "account transfer": "alice 1", "worker unstake": "worker-1",
	"account payout": "1", "account payout list": "", "account payout cancel": "gv1234", "treasurer set": "own.pub", "treasurer list": "",
	"treasurer run": "--bank true", "treasurer send": "gv1234", "treasurer confirm": "gv1234", "treasurer return": "gv1234",
	"pool list": "", "pool show": "free", "pool verify": "free", "pool create": "free", "pool set": "free --close", "doctor": "",
	"team list": "", "team set": "web alice", "team remove": "web", "team uploads": "web shared", "team logs": "web shared", "team withdrawn": "",
	"lease list": "", "lease bid": "--price 1", "lease lend": "--to alice", "ticket list": "", "ticket buy": "1",
	"lease sell": "--price 1", "lease buy": "1 --price 1", "lease withdraw": "1", "ticket sell": "1 --price 1", "ticket withdraw": "1",
	"image add": "debian src", "image list": "", "image show": "debian", "image rm": "debian", "image gc": "",
	"image allow": "registry.example", "image disallow": "registry.example", "image allowed": "",
	"cluster status": "", "cluster rules": "", "cluster handover": "", "cluster remove": "second",
	"store status": "", "store gc": "",
	"cluster invite": "", "ci add": "app", "ci list": "", "ci remove": "app", "ci logout": "",
	"keys token": "", "keys token list": "", "keys token revoke": "laptop", "bazelrc": "", "push": "own.pub https://files.example/own",
	"platform list": "", "platform set": "team ignore", "platform unset": "team", "platform limits": "",
	"keys history": "", "keys revoke": "alice", "keys rotate": "alice own", "keys vouch": "own.pub", "backup": "farm.tar", "treasurer reconcile": "--none",
	"worker list": "", "worker drain": "worker-1", "worker remove": "worker-1", "worker stake": "worker-1 5", "worker kind": "worker-1 epyc", "worker reinstate": "worker-1",
}

// Every command that speaks to a farm takes --key, and uses it: with a key that is not there it ends
// before it has sent anything.
func TestEveryCommandTakesAKey(t *testing.T) {
	dir := t.TempDir()
	t.Chdir(dir)
	t.Setenv("GAVEL_KEY", "")
	if err := os.WriteFile("farm.json", []byte(`{"endpoints":["127.0.0.1:1"]}`), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.Mkdir("src", 0o755); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join("src", "build.sh"), []byte("true\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join("src", "gavel.toml"), []byte("jobs.a = { command = 'true', outputs = 'out' }\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	if code, _, stderr := farmtest.Call(t.Context(), "keys", "new", "own"); code != client.ExitDone {
		t.Fatal(stderr)
	}
	id := strings.Repeat("1", 64)
	files.Write(t, dir, map[string]string{"gavel.toml": "jobs.a = { command = 'true', outputs = 'out' }\nrelease = { jobs = 'a', farm = '" + id + "', account = '" + id + "' }\n"})
	for _, command := range []string{"init", "add gavel.toml", "commit -m first", "tag v1"} {
		files.GitIn(t, dir, strings.Fields(command)...)
	}
	known := 0
	queue := commands.Root().Commands()
	for len(queue) > 0 {
		c := queue[0]
		queue = append(queue[1:], c.Commands()...)
		path := strings.TrimPrefix(c.CommandPath(), "gavel ")
		args, speaks := speaking[path]
		if speaks {
			known++
		}
		if !takes(c, "farm") {
			if speaks {
				t.Errorf("gavel %s lacks --farm", path)
			}
			continue
		}
		if slices.Contains(keyless, path) {
			continue
		}
		if !speaks {
			t.Errorf("gavel %s takes --farm: add it to the table of this test, or to keyless if it sends nothing", path)
			continue
		}
		if !takes(c, "key") {
			t.Errorf("gavel %s speaks to a farm and lacks --key: cli.KeyFlag adds it", path)
			continue
		}
		if args == notCalled {
			continue
		}
		t.Run(path, func(t *testing.T) {
			call := append(strings.Fields(path), "--farm", dir, "--key", "lost-key")
			code, _, stderr := farmtest.Call(t.Context(), append(call, strings.Fields(args)...)...)
			if !strings.Contains(stderr, "lost-key") {
				t.Errorf("--key is not used: exit status %d: %s", code, stderr)
			}
		})
	}
	if known != len(speaking) {
		t.Errorf("the table has %d commands, and %d of them exist", len(speaking), known)
	}
}

// takes reports whether a command has a flag, of its own or of a command above it.
func takes(c *cobra.Command, flag string) bool {
	c.InheritedFlags() // adds them to Flags
	return c.Flags().Lookup(flag) != nil
}
