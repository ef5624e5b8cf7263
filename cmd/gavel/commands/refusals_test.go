//go:build linux

package commands_test

import (
	"os"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/cmd/gavel/commands"
	"gavel/coordinator"
	"gavel/internal/testkit/farmfiles"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/files"
	"gavel/raftfsm/build"
)

// An error names the flag that was wrong, in the units in which it was given. Names that are
// too long for a command once caused a panic.
func TestPoolCreateRefuses(t *testing.T) {
	long := strings.Repeat("n", 129)
	for _, c := range []struct {
		args string
		says string
	}{
		{long, "a pool cannot be called"},
		{"--lane batch ''", `a pool cannot be called "": want a name`},
		{".p", "a pool cannot be called"},
		{"p --shares " + long, "--shares: a pool cannot be called"},
		{"p --operators a," + long, "--operators: an operator cannot be called"},
		{"p --class " + strings.Repeat("c", build.MaxClassBytes+1), "--class is 513 bytes long: want at most 512"},
		{"p --shares p", "cannot share workers with itself"},
		{"p --lane lease --samples 100000", `invalid argument "100000" for "--samples" flag: want a whole number from 1 to 256`},
		{"p --lane lease --slots 99999999999", `"--slots" flag: want a whole number from 1 to 1024`},
		{"p --lane lease --ending 10ms", "--ending 10ms is too short: with --samples 20 it must last at least 20ms"},
		{"p --lane lease --period 10ms", "--period 10ms: want 1s to 12725 days"},
		{"p --lane batch --epoch 25h", "--epoch 25h: want 100ms to 24h"},
		{"p --lane batch --reserve 0", "--reserve 0: want 0.000001 to"},
		{"p --lane batch --reserve 99999999999999", "the limit is 4611686018427.387904"},
		{"p --lane lottery --slot 1ms", "--slot 1ms: want 100ms to 24h"},
		{"p --lane lottery --reserve 1", "--reserve has no effect with --lane lottery"},
	} {
		args := []string{"pool", "create", "--farm", "nowhere"}
		for a := range strings.FieldsSeq(c.args) {
			args = append(args, strings.Trim(a, "'"))
		}
		code, _, stderr := farmtest.Call(t.Context(), args...)
		if code != client.ExitUsage || !strings.Contains(stderr, c.says) || strings.Contains(stderr, "milliseconds") {
			t.Errorf("pool create %.60s: exit status %d: %s, want %q in it", c.args, code, stderr, c.says)
		}
	}
}

func TestRulesThatThereAreNot(t *testing.T) {
	for text, want := range map[string]string{
		"0": `there is no rules version "0": give a number from 1 to `, "new": "or newest", "1.5": "or newest",
		"99": "but rules 99 need a newer release",
	} {
		code, _, stderr := farmtest.Call(t.Context(), "cluster", "rules", text)
		if code != client.ExitUsage || !strings.Contains(stderr, want) {
			t.Errorf("%s: exit status %d: %s", text, code, stderr)
		}
	}
}

func TestNewFarmsHaveTheNewestRules(t *testing.T) {
	g, err := coordinator.LoadGenesis(farmfiles.New(t, t.TempDir()).Genesis())
	if err != nil || g.Rules != build.NewestRules {
		t.Errorf("a new farm: %+v, %v; want rules %d", g, err, build.NewestRules)
	}
}

// gavel status and gavel run gave status 0 although their output was lost.
func TestAFailedWriteToStandardOutputFailsTheCommand(t *testing.T) {
	t.Chdir(t.TempDir())
	files.Write(t, ".", map[string]string{"gavel.toml": "[jobs.a]\ncommand = 'true'\n"})
	full, err := os.OpenFile("/dev/full", os.O_WRONLY, 0)
	if err != nil {
		t.Fatal(err)
	}
	defer full.Close()
	for _, line := range []string{"--help", "submit -h", "version", "version --json", "--version", "completion bash", "run --list", "run --list --json", "run --list -q"} {
		var said strings.Builder
		if code := commands.Run(t.Context(), strings.Fields(line), full, &said); code != client.ExitFailed || strings.Count(said.String(), "no space left on device") != 1 {
			t.Errorf("gavel %s: exit status %d: %s", line, code, &said)
		}
	}
}
