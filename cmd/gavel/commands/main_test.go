//go:build linux

package commands_test

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/api/invitation"
	"gavel/cmd/gavel/commands"
	"gavel/internal/base/dataformat"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/testkit/farmtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func TestMain(m *testing.M) { farmtest.Main(m) }

// Every subcommand exits with 2 for wrong usage and with 4 if there is no farm, and its
// message says what to do. gavel verify FILE keeps the 2 that the releases gave without a farm.
func TestExitStatusWithoutFarm(t *testing.T) {
	t.Setenv("GAVEL_FARM", "")
	t.Chdir(t.TempDir())
	project, id := t.TempDir(), strings.Repeat("ab", 32)
	file, proof := filepath.Join(project, "file"), filepath.Join(t.TempDir(), "file.proof")
	if err := os.WriteFile(file, []byte("{}"), 0o644); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(proof, []byte("gavel-proof\n"), 0o644); err != nil {
		t.Fatal(err)
	}
	submit := func(args ...string) []string { return append([]string{"submit", "--farm", "nowhere"}, args...) }
	for _, c := range []struct {
		args []string
		code int
		says string
	}{
		{[]string{"--help"}, client.ExitDone, ""},
		{[]string{"submit", "--help"}, client.ExitDone, ""},
		{[]string{"destroy"}, client.ExitUsage, "unknown command"},
		{[]string{"submit", "--colour"}, client.ExitUsage, "unknown flag"},
		{[]string{"submit"}, client.ExitUsage, "the directory and the command are missing"},
		{submit(project), client.ExitUsage, "after --"},
		{submit("--output", "a", "--", "make"), client.ExitUsage, "the directory is missing"},
		{submit("--output", "a", "--", "make", "all"), client.ExitUsage, "the directory is missing"},
		{submit("--output", "a", "--", project, "make"), client.ExitNoFarm, "gavel up"},
		{submit(project, "--", "make"), client.ExitNoFarm, "gavel up"},
		{submit("--output", "a", "--report", "a/junit.xml", project, "--", "make"), client.ExitUsage, "overlap"},
		{submit("--report", "../a", project, "--", "make"), client.ExitUsage, "inside DIR"},
		{submit("--warm", "/home/me/.cache", project, "--", "make"), client.ExitUsage, "below the build's home"},
		{submit("--disk", "20", project, "--", "make"), client.ExitUsage, "did you mean 20MiB"},
		{submit("--pids", "0", project, "--", "make"), client.ExitUsage, "--pids"},
		{submit("--output", "a", "missing", "--", "make"), client.ExitUsage, "there is no directory missing"},
		{submit("--output", "a", file, "--", "make"), client.ExitUsage, "is not a directory"},
		{submit("--output", "../a", project, "--", "make"), client.ExitUsage, "inside DIR"},
		{submit("--output", "a", "--image", "sha256:12", project, "--", "make"), client.ExitUsage, "not an image"},
		{submit("--output", "a", "--verify", "0%", project, "--", "make"), client.ExitUsage, "--verify"},
		{submit("--output", "a", "--verify", "5%", "--validators", "3", project, "--", "make"), client.ExitUsage, "cannot be used together"},
		{submit("--output", "a", "--on-unverified", "shrug", project, "--", "make"), client.ExitUsage, "fail or warn"},
		{submit("--output", "a", "--max-price", "-1", project, "--", "make"), client.ExitUsage, "negative"},
		{submit("--output", "a", "--max-price", "much", project, "--", "make"), client.ExitUsage, "much"},
		{submit("--output", "a", "--memory", "lots", project, "--", "make"), client.ExitUsage, "--memory"},
		{submit("--output", "a", "--timeout", "25h", project, "--", "make"), client.ExitUsage, "24h"},
		{submit("--output", "a", "--env", "X", project, "--", "make"), client.ExitUsage, "NAME=VALUE"},
		{submit("--output", "a", project, "--", "make"), client.ExitNoFarm, "gavel up --farm nowhere"},
		{[]string{"status", id}, client.ExitUsage, "GAVEL_FARM"},
		{[]string{"logs", "--farm", "nowhere"}, client.ExitUsage, "BUILD or JOB is missing"},
		{[]string{"status", "--farm", "nowhere", id}, client.ExitNoFarm, "gavel up"},
		{[]string{"status", "--farm", "nowhere", id, "more"}, client.ExitUsage, "one argument too many"},
		{[]string{"logs", "--farm", "nowhere", id}, client.ExitNoFarm, "gavel up"},
		{[]string{"cancel", "--farm", "nowhere", id}, client.ExitNoFarm, "gavel up"},
		{[]string{"download", "--farm", "nowhere", id}, client.ExitUsage, "-o DIR"},
		{[]string{"download", "--farm", "nowhere", id, "-o", "-"}, client.ExitUsage, "standard output"},
		{[]string{"download", "--farm", "nowhere", id, "-o", "out", "--on-unverified", "shrug"}, client.ExitUsage, "fail or warn"},
		{[]string{"download", "--farm", "nowhere", id, "-o", filepath.Join(project, "file")}, client.ExitUsage, "Choose another directory"},
		{[]string{"submit", "--farm", "nowhere", "--download", "out", project, "--", "true"}, client.ExitUsage, "takes no value"},
		{[]string{"submit", "--farm", "nowhere", "--download", project, "--", "true"}, client.ExitUsage, "nothing to write"},
		{[]string{"submit", "--farm", "nowhere", "--download", "--detach", project, "--", "true"}, client.ExitUsage, "cannot be used together"},
		{[]string{"account", "--farm", "nowhere"}, client.ExitNoFarm, "gavel up"},
		{[]string{"account", "mint", "alice", "lots", "--farm", "nowhere"}, client.ExitUsage, "not an amount"},
		{[]string{"cluster", "status", "--farm", "nowhere"}, client.ExitNoFarm, "gavel up"},
		{[]string{"up", "--farm", "127.0.0.1:1"}, client.ExitUsage, "--listen"},
		{[]string{"up", "--dir", "d", "--coordinators", "10"}, client.ExitUsage, "1 to 9"},
		{[]string{"up", "--dir", "d", "--workers", "0"}, client.ExitUsage, "1 to 64"},
		{[]string{"up", "--dir", "d", "--sandbox", "chroot"}, client.ExitUsage, "native, docker, oci"},
		{[]string{"up", "--dir", "d", "--misbehave", "9=forge"}, client.ExitUsage, "numbered 1 to 8"},
		{[]string{"up", "--dir", "d", "--misbehave", "1=snore"}, client.ExitUsage, "snore"},
		{[]string{"up", "--dir", "d", "--listen", "here"}, client.ExitUsage, "HOST:PORT"},
		{[]string{"up", "--dir", project}, client.ExitUsage, "is not empty (it contains \"file\") and is not a farm directory"},
		{[]string{"coordinator"}, client.ExitUsage, "--config"},
		{[]string{"coordinator", "--config", "missing"}, client.ExitUsage, "missing"},
		{[]string{"worker"}, client.ExitUsage, "--config"},
		{[]string{"worker", "list", "--farm", "nowhere"}, client.ExitNoFarm, "gavel up"},
		{[]string{"worker", "drain", "--farm", "nowhere"}, client.ExitUsage, "NAME is missing"},
		{[]string{"worker", "drain", "w", "--farm", "nowhere"}, client.ExitNoFarm, "gavel up"},
		{[]string{"worker", "drain", "w", "--stake", "5", "--farm", "nowhere"}, client.ExitUsage, "--undo"},
		{[]string{"worker", "remove", "w/x", "--farm", "nowhere"}, client.ExitUsage, "cannot be called"},
		{[]string{"builds", "--farm", "nowhere"}, client.ExitNoFarm, "gavel up"},
		{[]string{"builds", "--limit", "0", "--farm", "nowhere"}, client.ExitUsage, "--limit"},
		{[]string{"up", "--dir", "d", "--log-format", "xml"}, client.ExitUsage, "text, json"},
		{[]string{"up", "--dir", "d", "--metrics-listen", "0.0.0.0:9300"}, client.ExitUsage, "--metrics-remote"},
		{[]string{"verify", "bundle"}, client.ExitUsage, "FILE is missing"},
		{[]string{"rebuild", proof}, client.ExitUsage, "gavel download BUILD --inputs DIR"},
		{[]string{"verify", file}, client.ExitUsage, "no farm is named"},
		{[]string{"verify", file, "--alone"}, client.ExitUsage, "needs both BUNDLE and FILE"},
		{[]string{"verify", file, file, "--proof", file}, client.ExitUsage, "takes the place of BUNDLE"},
		{[]string{"verify", file, "--proof", file, "--farm", "farm"}, client.ExitUsage, "must be the directory of one"},
		{[]string{"verify", file, "--proof", file, "--key", file}, client.ExitUsage, "works offline"},
		{[]string{"verify", file, "--proof", "missing"}, client.ExitUsage, "reading the proof"},
		{[]string{"verify", file, "--farm", "missing"}, client.ExitUsage, "give --proof"},
		{[]string{"verify", proof}, client.ExitUsage, "--proof " + proof},
		{[]string{"verify", proof, file}, client.ExitUsage, "--proof " + proof},
		{[]string{"verify", file, proof}, client.ExitUsage, "--proof " + proof},
		{[]string{"verify", os.DevNull}, client.ExitUsage, "not a regular file"},
		{[]string{"prove", file, "-o", file}, client.ExitUsage, "is not a proof"},
		{[]string{"confirm", "--validators", "3", "--validators", "0"}, client.ExitUsage, `takes one value, and already has "3"`},
		{[]string{"verify", file, "--strict", "--strict=false"}, client.ExitUsage, "takes one value"},
		{[]string{"verify", file, "--source", "a", "--source", "b"}, client.ExitUsage, "takes one value"},
		{[]string{"wait", "1a2b3c4d", "--on-unverified", "fail", "--on-unverified", "warn"}, client.ExitUsage, "takes one value"},
		{[]string{"verify", "--strict", "--strict=true", "--validators", "2", "--validators", "02"}, client.ExitUsage, "FILE is missing"},
		{[]string{"confirm", file, "--since", "1h"}, client.ExitUsage, "cannot be used with FILE"},
		{[]string{"confirm", "--invocation", "a", "--since", "1h"}, client.ExitUsage, "cannot be used with FILE or --since"},
		{[]string{"confirm", "--invocation", ""}, client.ExitUsage, "--invocation is empty"},
		{[]string{"verify", file, file}, client.ExitUsage, "--key"},
		{[]string{"verify", os.DevNull, file}, client.ExitUsage, "give BUNDLE first"},
		{[]string{"verify", file, file, "--key", "missing"}, client.ExitUsage, "reading the key"},
		{[]string{"verify", file, file, "--cluster", "", "--key", "missing"}, client.ExitUsage, "--cluster has an empty value"},
		{[]string{"audit", "--dir", t.TempDir(), "--url="}, client.ExitUsage, "--url has an empty value"},
		{[]string{"verify", file, file, "--key", "/dev/zero"}, client.ExitUsage, "larger than"},
		{[]string{"verify", file, file, "--genesis", "/dev/zero"}, client.ExitUsage, "larger than"},
		{[]string{"verify", file, file, "--cluster", "abc"}, client.ExitUsage, "64 hex digits"},
		{[]string{"keys", "new", "k", "--algorithm", "rot13"}, client.ExitUsage, "rot13"},
		{[]string{"keys", "new", file}, client.ExitUsage, "exists already: " + file},
		{[]string{"keys", "new", "--seal", file}, client.ExitUsage, "already exists: " + file},
		{[]string{"keys", "show", "missing"}, client.ExitUsage, "missing"},
		{[]string{"audit", "--farm", "nowhere"}, client.ExitNoFarm, "gavel up"},
	} {
		code, _, stderr := farmtest.Call(t.Context(), c.args...)
		if code != c.code || !strings.Contains(stderr, c.says) {
			t.Errorf("gavel %s: exit status %d, want %d; it said %q, want %q in it", strings.Join(c.args, " "), code, c.code, stderr, c.says)
		}
		if c.code != client.ExitDone && !strings.HasPrefix(stderr, "gavel: ") {
			t.Errorf("gavel %s: %q does not say who speaks", strings.Join(c.args, " "), stderr)
		}
	}
}

// Every subcommand is its own manual.
func TestEveryCommandHasAManual(t *testing.T) {
	root := commands.Root()
	queue := root.Commands()
	for len(queue) > 0 {
		c := queue[0]
		queue = append(queue[1:], c.Commands()...)
		if c.Name() == "help" || c.Name() == "completion" || c.Parent().Name() == "completion" {
			continue
		}
		if c.Short == "" || c.Long == "" {
			t.Errorf("%s has no manual", c.CommandPath())
		}
	}
}

// A key that is made is shown with the same account, from either half; it is
// never written over.
func TestKeys(t *testing.T) {
	path := filepath.Join(t.TempDir(), "alice")
	code, made, stderr := farmtest.Call(t.Context(), "keys", "new", path, "--json")
	if code != client.ExitDone {
		t.Fatalf("keys new: %d %s", code, stderr)
	}
	for _, half := range []string{path, path + ".pub"} {
		code, shown, stderr := farmtest.Call(t.Context(), "keys", "show", half, "--json")
		if want := strings.Replace(made, path, half, 1); code != client.ExitDone || shown != want {
			t.Errorf("keys show %s: %d %s%s, want %s", half, code, shown, stderr, want)
		}
	}
	if code, _, stderr := farmtest.Call(t.Context(), "keys", "new", path); code == client.ExitDone || !strings.Contains(stderr, "exists already") {
		t.Errorf("a key was written over: %d %s", code, stderr)
	}
	if code, out, stderr := farmtest.Call(t.Context(), "keys", "new", path+"-seal", "--seal"); code != client.ExitDone || len(strings.TrimSpace(out)) != 64 {
		t.Errorf("keys new --seal: %d %q %s", code, out, stderr)
	}
}

// An error can contain a stranger's text: its control characters are shown and have no effect.
func TestErrorMovesNoTerminal(t *testing.T) {
	if code, _, says := farmtest.Call(t.Context(), "audit", "--dir", "a\x1b[31mb\xff"); code != client.ExitUsage || !strings.Contains(says, `a\x1b[31mb\xff`) {
		t.Errorf("exit status %d: %q", code, says)
	}
}

// A command that waits where it cannot be interrupted, here for a pipe to end, ends at
// the second signal.
func TestSecondSignalEnds(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(filepath.Dir(pipe), "genesis"), nil, 0o644); err != nil { // as in the copy of a log
		t.Fatal(err)
	}
	c := exec.Command(self, "audit", "--dir", filepath.Dir(pipe), "--since", pipe)
	c.Env = append(os.Environ(), farmtest.PlayVariable+"=1")
	if err := c.Start(); err != nil {
		t.Fatal(err)
	}
	late := time.AfterFunc(20*time.Second, func() { _ = c.Process.Kill() })
	defer late.Stop()
	ended := make(chan struct{})
	go func() {
		defer close(ended)
		_ = c.Wait() // how it ended is in its state
	}()
	var end *os.File
	for end == nil { // there is no such end until the command reads
		if end, err = os.OpenFile(pipe, os.O_WRONLY|syscall.O_NONBLOCK, 0); err != nil && !errors.Is(err, syscall.ENXIO) {
			t.Fatal(err)
		}
		select {
		case <-ended:
			t.Fatalf("it read nothing: %v", c.ProcessState)
		case <-time.After(time.Millisecond):
		}
	}
	defer func() { _ = end.Close() }()
	for again := true; again; {
		_ = c.Process.Signal(os.Interrupt) // it may have ended already
		select {
		case <-ended:
			again = false
		case <-time.After(300 * time.Millisecond):
		}
	}
	if how := c.ProcessState.Sys().(syscall.WaitStatus); how.Signal() != syscall.SIGINT {
		t.Errorf("it ended with %v", c.ProcessState)
	}
}

// An older release once started on a newer store and answered "not found". Each command refuses each
// directory of a newer format that it would open, in one line and before it changes anything.
func TestNewerDataFormatIsRefused(t *testing.T) {
	t.Setenv("GAVEL_FARM", "")
	t.Chdir(t.TempDir())
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	s := &newfarm.Settings{Coordinators: 2, Workers: 1, Listen: "127.0.0.1:0", Mirror: true}
	must(os.Mkdir("farm", 0o755))
	must(s.ChoosePorts())
	must(newfarm.CreateFarm("farm", s))
	must(farmdir.WriteJSON("farm/up.json", s))
	must(newfarm.WriteConfigs("farm", s))
	must(newfarm.WriteFarmFile("farm", s, []farmdir.Node{{Name: "coordinator-2", Role: "coordinator"}}))
	must(os.Mkdir("farm/coordinator-2/tlog", 0o755))
	must(os.WriteFile("farm/coordinator-2/tlog/checkpoint", []byte("of a newer format"), 0o644))
	if code, _, said := farmtest.Call(t.Context(), "cluster", "init", "--dir", "machine", "--listen", "127.0.0.1:0", "--store", "elsewhere"); code != client.ExitDone {
		t.Fatal(said)
	}
	for _, dir := range []string{"machine", "machine/coordinator"} {
		if _, err := os.Stat(filepath.Join(dir, dataformat.Name)); err != nil {
			t.Errorf("gavel cluster init writes no mark: %v", err)
		}
	}
	invited := func(role escrow.Role) string {
		v, err := invitation.New(build.JoinInvitation{Role: role}, s.Endpoints(), func([]byte) ([]byte, error) { return []byte("signed"), nil })
		must(err)
		return v.Text()
	}
	const (
		second = "farm/coordinator-2 farm/coordinator-2/tlog farm/coordinator-2/store farm/coordinator-2/store/actions"
		worker = "farm/worker-1 farm/worker-1/cache farm/worker-1/images"
	)
	for command, dirs := range map[string]string{
		"up --dir farm": "farm farm/store farm/store/actions farm/coordinator-1 " + second + " " + worker,
		"up --dir new":  "new",
		"coordinator --config farm/coordinator-2/coordinator-2.json":                 second,
		"coordinator --config machine/coordinator.json":                              "machine machine/coordinator elsewhere elsewhere/actions",
		"coordinator --config machine/coordinator.json --store other":                "other",
		"worker --config farm/worker-1/worker-1.json":                                worker,
		"cluster init --dir new --listen 127.0.0.1:0 --store other":                  "new other",
		"cluster join --dir new --listen 127.0.0.1:0 " + invited(escrow.Coordinator): "new new/store",
		"worker join --dir new " + invited(escrow.Worker):                            "new",
		"audit --farm farm":                   "farm farm/coordinator-2 farm/coordinator-2/tlog",
		"audit --dir farm/coordinator-2/tlog": "farm/coordinator-2/tlog",
	} {
		for dir := range strings.FieldsSeq(dirs) {
			mark := filepath.Join(dir, dataformat.Name)
			must(os.MkdirAll(dir, 0o755))
			must(os.WriteFile(mark, fmt.Appendln(nil, dataformat.Current+1), 0o644))
			before := snapshot(t)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute) // ends a node that has started
			code, _, said := farmtest.Call(ctx, strings.Fields(command)...)
			cancel()
			want := fmt.Sprintf("%s has data format %d, but this gavel reads formats up to %d: use a release", dir, dataformat.Current+1, dataformat.Current)
			if code != client.ExitUsage || !strings.Contains(said, want) || strings.Count(said, "\n") != 1 {
				t.Fatalf("gavel %s ends with %d and says %q, want %q", command, code, said, want)
			}
			if after := snapshot(t); !maps.Equal(before, after) {
				t.Fatalf("gavel %s refuses %s, but changes %v to %v", command, dir, before, after)
			}
			must(os.Remove(mark))
		}
	}
}

// snapshot describes everything below the working directory.
func snapshot(t *testing.T) map[string]string {
	t.Helper()
	all := map[string]string{}
	if err := filepath.Walk(".", func(path string, info fs.FileInfo, err error) error {
		if err == nil {
			all[path] = fmt.Sprint(info.Mode(), info.Size(), info.ModTime())
		}
		return err
	}); err != nil {
		t.Fatal(err)
	}
	return all
}
