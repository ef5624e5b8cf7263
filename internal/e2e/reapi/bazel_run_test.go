package reapi

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"gavel/internal/testkit/farmtest"
)

// The parts share one farm and one server of Bazel, whose start takes most of the time.
func TestGavelBazelBehavesLikeBazel(t *testing.T) {
	f := farmtest.New(t, "--private", "--workers", "3", "--coordinators", "1")
	c := newCheckout(t, f, filepath.Join(f.Dir, "keys", "local"))
	for _, part := range []func(){c.writesTheUsersEvents, c.checksARunWithoutTests, c.passesOtherCommandsOn, c.runsTheCheckedProgram, c.seesHiddenOutputs, c.followsAWrapper, c.endsOnCtrlC, c.needsAFarm} {
		part()
	}
}

// ends runs gavel bazel. It wants an exit status, and a text in what the command prints.
func (c *checkout) ends(want int, text string, args ...string) {
	c.t.Helper()
	if status, said := statusOf(c.t, c.gavel(nil, args...)); status != want || !strings.Contains(said, text) {
		c.t.Errorf("gavel bazel %s ends with %d, want %d and %q:\n%s", strings.Join(args, " "), status, want, text, said)
	}
}

// Bazel writes only the last file of events that is named, and gavel names its own.
func (c *checkout) writesTheUsersEvents() {
	c.ends(1, "--build_event_json_file was not written", "build", "--build_event_json_file", "/dev/full", "//:branch")
	c.ends(0, "all results held", "build", "--build_event_json_file", "events.json", "//:branch")
	events, err := os.ReadFile(filepath.Join(c.dir, "events.json"))
	for _, want := range []string{`"targetCompleted":{"label":"//:branch"`, `"lastMessage":true`} {
		if !strings.Contains(string(events), want) {
			c.t.Errorf("the user's file of events lacks %s (%v)", want, err)
		}
	}
}

// Scripts accept Bazel's status for a run without tests, and ship its files.
func (c *checkout) checksARunWithoutTests() {
	c.ends(statusNoTests, "all results held", "test", "//:notes")
	c.ends(statusNoTests, "because no target is a test", "test", "//:notes")
	c.notes++
	c.ends(statusNotConfirmed, "//:notes", "test", "--strategy=Genrule=local", "//:notes")
}

func (c *checkout) passesOtherCommandsOn() {
	c.ends(0, "genrule rule //:notes", "query", "--output=label_kind", "//:notes")
	c.ends(statusQueryFailed, "no such target", "query", "//:nothing")
}

const statusQueryFailed = 7

// Gavel advised a plain bazel run after its build. Bazel then built steps again locally, and ran that program.
func (c *checkout) runsTheCheckedProgram() {
	c.addPackage("tool", `
genrule(name = "make", outs = ["tool.sh"], executable = True, cmd = "(echo '#!/bin/sh'; echo 'cat; echo \"$$1\"; exit 7') >$@")
sh_binary(name = "tool", srcs = ["tool.sh"])
genrule(name = "here", outs = ["here.sh"], executable = True, local = True, cmd = "(echo '#!/bin/sh'; echo 'echo it ran') >$@")
`)
	call := c.gavel(nil, "run", "-c", "fastbuild", "--ui_event_filters=-info,-stdout,-stderr", "//tool", "--", "an argument")
	call.Stdin = strings.NewReader("the input, ")
	var said strings.Builder
	call.Stderr = &said
	printed, _ := call.Output()
	if string(printed) != "the input, an argument\n" || call.ProcessState.ExitCode() != 7 || !strings.Contains(said.String(), "all results held") {
		c.t.Errorf("the program prints %q and ends with %v, after:\n%s", printed, call.ProcessState, &said)
	}
	for _, args := range [][]string{{"run", "//tool:here"}, {"run", "--run_under=//tool:here", "//tool"}, {"run", "--output_groups=none", "//tool:here"}} {
		if status, said := statusOf(c.t, c.gavel(nil, args...)); status != statusNotConfirmed || strings.Contains(said, "it ran\n") {
			c.t.Errorf("%q has a local program, and ends with %d:\n%s", args, status, said)
		}
	}
	c.ends(0, "accepted: //tool:here, with 1 result", "--accept", "tool:here", "run", "//tool:here")
	c.ends(0, "all results held", "run", "--script_path", "start.sh", "//tool")
	if printed, _ := exec.Command(filepath.Join(c.dir, "start.sh"), "by hand").Output(); string(printed) != "by hand\n" {
		c.t.Errorf("the user's script prints %q", printed)
	}
}

// The events name none of these files, and the gate passed them.
func (c *checkout) seesHiddenOutputs() {
	c.addPackage("hidden", `
genrule(name = "here", outs = ["here.txt"], local = True, cmd = "echo here >$@")
filegroup(name = "site", srcs = ["BUILD"], data = [":here"])
alias(name = "alias", actual = ":site")
`)
	for _, target := range []string{"//hidden:site", "//hidden:alias"} { // Bazel has nothing to do for the second
		c.ends(statusNotConfirmed, "//hidden:here", "build", target)
	}
	c.ends(0, "all results held", "build", "//hidden:BUILD")
}

// A wrapper may add its options to the queries too, or only to the build. A second --copt would give another configuration.
func (c *checkout) followsAWrapper() {
	bazel, err := exec.LookPath("bazel")
	if err != nil {
		c.t.Fatal(err)
	}
	for _, commands := range []string{"build", "build|aquery|cquery"} {
		dir := c.t.TempDir()
		script := "#!/bin/bash\nfor a; do all+=(\"$a\"); case $a in " + commands + ") all+=(--copt -DWRAPPED) ;; esac; done\nexec " + bazel + " \"${all[@]}\"\n"
		if err := os.WriteFile(filepath.Join(dir, "bazel"), []byte(script), 0o755); err != nil {
			c.t.Fatal(err)
		}
		call := c.gavel(nil, "build", "//:branch")
		call.Env = append(call.Environ(), "PATH="+dir+":"+os.Getenv("PATH"))
		if status, said := statusOf(c.t, call); status != 0 {
			c.t.Errorf("a wrapper for %s gives the status %d:\n%s", commands, status, said)
		}
	}
}

func (c *checkout) addPackage(name, build string) {
	dir := filepath.Join(c.dir, name)
	if err := errors.Join(os.Mkdir(dir, 0o755), os.WriteFile(filepath.Join(dir, "BUILD"), []byte(build), 0o644)); err != nil {
		c.t.Fatal(err)
	}
}

func (c *checkout) endsOnCtrlC() {
	call := c.gavel(nil, "build", "--subcommands", "//:endless")
	call.SysProcAttr = &syscall.SysProcAttr{Setsid: true} // without a terminal, only gavel can pass the signal on
	var said farmtest.SyncBuffer
	call.Stdout, call.Stderr = &said, &said
	if err := call.Start(); err != nil {
		c.t.Fatal(err)
	}
	farmtest.Eventually(c.t, func() bool {
		return strings.Contains(said.String(), "sleep 600") || strings.Contains(said.String(), "ERROR")
	}, "Bazel starts the action")
	if err := call.Process.Signal(os.Interrupt); err != nil {
		c.t.Fatal(err)
	}
	ended := call.Wait()
	if call.ProcessState.ExitCode() != statusInterrupted {
		c.t.Errorf("after Ctrl-C gavel bazel ends with %v, want the status %d:\n%s", ended, statusInterrupted, &said)
	}
	if err := syscall.Kill(-call.Process.Pid, 0); !errors.Is(err, syscall.ESRCH) { // Bazel's server has a group of its own
		c.t.Errorf("a process outlives gavel bazel: %v", err)
	}
	c.ends(0, "all results held", "--noblock_for_lock", "build", "//:notes")
}

func (c *checkout) needsAFarm() {
	c.farm.Stop()
	c.ends(statusNoFarm, "farm", "build", "//:notes")
}
