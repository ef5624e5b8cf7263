package native

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"gavel/internal/testkit/longtest"
	"gavel/sandbox"
)

// mapInputs maps the large input, and reads all its pages, as a linker does.
func mapInputs() ([]byte, error) {
	f, err := os.Open("large")
	if err != nil {
		return nil, err
	}
	_, err = unix.Mmap(int(f.Fd()), 0, largeInputBytes, unix.PROT_READ, unix.MAP_PRIVATE|unix.MAP_POPULATE)
	return nil, err
}

const largeInputBytes = 80_000_000

// Before Linux 6.6 the inputs are copied to memory. That copy once counted against the limits, so
// a build that passed on other workers ran out of memory.
func TestInputsCountAgainstNoLimit(t *testing.T) {
	longtest.Slow(t)
	self, err := os.ReadFile("/proc/self/exe")
	if err != nil {
		t.Fatal(err)
	}
	large, many := t.TempDir(), t.TempDir()
	write := func(dir, name string, content []byte, mode os.FileMode) {
		if err := os.WriteFile(filepath.Join(dir, name), content, mode); err != nil {
			t.Fatal(err)
		}
	}
	write(large, "large", bytes.Repeat([]byte{'x'}, largeInputBytes), 0o644)
	write(large, "hold", self, 0o755)
	write(large, "closed", []byte("kept\n"), 0o444)
	const entries = 17_000 // more than a polled limit of 32 MiB lets a command make
	for i := range entries {
		write(many, fmt.Sprint(i), nil, 0o644)
	}
	const mib = 1 << 20
	cases := []struct {
		name, script, inputs string
		limits               sandbox.Limits
		standing             string
		want                 sandbox.Status
		exitCode             int
	}{
		{name: "reads more than its limit", script: `[ "$(tr -d x <large)$(wc -c <large) $(cat closed) $(stat -c %a closed)" = "80000000 kept 444" ]`, limits: sandbox.Limits{MemoryBytes: 32 * mib}},
		{name: "writes within its limit", script: "head -c 40000000 /dev/zero >f", limits: sandbox.Limits{MemoryBytes: 100 * mib, DiskBytes: 48 * mib}},
		{name: "writes beyond its memory", script: "head -c 120000000 /dev/zero >f && sleep 30", limits: sandbox.Limits{MemoryBytes: 100 * mib}, want: sandbox.OOM},
		{name: "writes beyond its disk", script: "head -c 50000000 /dev/zero >f", limits: sandbox.Limits{DiskBytes: 40 * mib}, exitCode: 1},
		{name: "deletes its inputs first", script: "rm large; head -c 120000000 /dev/zero >/tmp/f && sleep 30", limits: sandbox.Limits{MemoryBytes: 100 * mib}, want: sandbox.OOM},
		{name: "maps its inputs", script: holdMemory + "=inputs timeout 1 ./hold", limits: sandbox.Limits{MemoryBytes: 64 * mib}, exitCode: 124},
		{name: "maps shared memory", script: holdMemory + "=mapping ./hold", limits: sandbox.Limits{MemoryBytes: 100 * mib}, want: sandbox.OOM},
		{name: "writes a standing output anew", script: "head -c 120000000 /dev/zero >large && sleep 0.1; : >large", standing: "large", limits: sandbox.Limits{MemoryBytes: 100 * mib}},
		{name: "has many inputs", script: "touch new", inputs: many, limits: sandbox.Limits{MemoryBytes: 32 * mib}},
	}
	for how, open := range map[string]func(testing.TB, Config) *Runner{"as the machine has it": openRunner, "polled": withoutCgroups} {
		r := open(t, Config{ScratchDir: t.TempDir()})
		defer r.Close()
		if d := r.Describe(); d.InputUID >= 0 {
			for _, name := range []string{"large", "hold", "closed"} {
				if err := os.Chown(filepath.Join(large, name), d.InputUID, d.InputGID); err != nil {
					t.Fatal(err)
				}
			}
		}
		for _, r.copies = range []bool{r.copies, true} {
			for _, c := range cases {
				var log strings.Builder
				s := sandbox.Spec{Root: sandbox.HostRoot, Argv: []string{"sh", "-c", c.script}, InputDir: large, OutputDir: t.TempDir(), Log: &log, Limits: c.limits, Account: "a"}
				if c.inputs != "" {
					s.InputDir = c.inputs
				}
				if c.standing != "" {
					s.Anew, s.Outputs = true, []string{c.standing}
				}
				if c.want == 0 {
					c.want = sandbox.Exited
				}
				res, err := r.Run(t.Context(), s)
				if err != nil || res.Status != c.want || res.ExitCode != c.exitCode {
					t.Errorf("%s, copies %v: a command that %s: %+v, %v\n%s", how, r.copies, c.name, res, err, &log)
				}
			}
		}
	}
}
