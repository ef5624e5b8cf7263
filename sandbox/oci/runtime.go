package oci

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"

	"gavel/sandbox"
	"gavel/sandbox/container"
	"gavel/sandbox/timerslack"
)

// runtime is the installed program. It is called through the OCI runtime command line
// interface, which runc and crun have in common.
type runtime struct {
	path    string
	version string // first line of the output of --version
	state   string // directory in which the runtime keeps the state of containers
}

// installing maps each known runtime to instructions for installing it.
var installing = map[string]string{
	"runc": "apt-get install runc",
	"crun": "apt-get install crun",
}

// findRuntime looks for a runtime and asks for its version.
func findRuntime(ctx context.Context, name, state string) (runtime, error) {
	if name == "" {
		return runtime{}, errors.New("the oci sandbox has no runtime; choose crun or runc")
	}
	path, err := exec.LookPath(name)
	if err != nil {
		how, known := installing[filepath.Base(name)]
		if !known {
			how = "give its path, or choose crun or runc"
		}
		return runtime{}, fmt.Errorf("the OCI runtime %s is not installed (%s): %w", name, how, err)
	}
	if path, err = filepath.Abs(path); err != nil {
		return runtime{}, err
	}
	rt := runtime{path: path, state: state}
	ctx, cancel := context.WithTimeout(ctx, runtimeTimeout)
	defer cancel()
	out, err := exec.CommandContext(ctx, path, "--version").Output()
	if err != nil {
		return runtime{}, fmt.Errorf("asking the OCI runtime %s for its version: %w", path, err)
	}
	rt.version, _, _ = strings.Cut(string(out), "\n")
	return rt, nil
}

// notes returns the remarks about this runtime that a worker shows at startup.
func (rt runtime) notes(swap bool) []string {
	notes := []string{sandbox.RuntimeNote(rt.path, rt.version)}
	if strings.Contains(rt.version, "runsc") {
		notes = append(notes, sandbox.NoteOwnKernel)
	}
	if !swap {
		notes = append(notes, "the kernel cannot limit swap: commands may use swap beyond their memory limit")
	}
	return notes
}

// start makes and starts a container from the bundle, with these streams. It returns the id
// of the container's first process when the runtime has exited.
func (rt runtime) start(ctx context.Context, bundle, id string, streams [3]*os.File) (pid int, err error) {
	log, pidFile := filepath.Join(bundle, "log"), filepath.Join(bundle, "pid")
	cmd := rt.command(ctx, "--log", log, "run", "--detach", "--bundle", bundle, "--pid-file", pidFile, id)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = streams[0], streams[1], streams[2]
	err = timerslack.With(timerslack.Usual, cmd.Start) // the container's command inherits it
	if err == nil {
		err = cmd.Wait()
	}
	if err != nil {
		return 0, rt.callError("starting a container", err, readLog(log))
	}
	text, err := os.ReadFile(pidFile)
	if err == nil {
		pid, err = strconv.Atoi(strings.TrimSpace(string(text)))
	}
	if err != nil {
		return 0, fmt.Errorf("reading the id of the process that %s started: %w", rt.path, err)
	}
	return pid, nil
}

// remove removes the cgroups and the state of a container, dead or alive. It does nothing
// if there is no such container.
func (rt runtime) remove(ctx context.Context, id string) error {
	if _, err := os.Stat(filepath.Join(rt.state, id)); errors.Is(err, os.ErrNotExist) {
		return nil
	}
	var complaints bytes.Buffer
	cmd := rt.command(ctx, "delete", "--force", id)
	cmd.Stderr = &complaints
	if err := cmd.Run(); err != nil {
		return rt.callError("removing a container", err, complaints.String())
	}
	return nil
}

func (rt runtime) command(ctx context.Context, args ...string) *exec.Cmd {
	cmd := exec.CommandContext(ctx, rt.path, append([]string{"--root", rt.state}, args...)...)
	cmd.Env = []string{"PATH=" + os.Getenv("PATH")} // without the worker's other variables, such as the address of a session bus
	cmd.Dir = "/"
	return cmd
}

// callError returns the error for a failed call of the runtime, including the runtime's own error output.
func (rt runtime) callError(what string, err error, said string) error {
	said = strings.Join(strings.Fields(said), " ")
	if said == "" {
		return container.Unavailable(fmt.Errorf("%s with %s: %w", what, rt.path, err))
	}
	return container.Unavailable(fmt.Errorf("%s with %s: %w: %s", what, rt.path, err, said[:min(len(said), maxErrorOutput)]))
}

// readLog returns the content of a log file, or "" if it cannot be read.
func readLog(log string) string {
	text, err := os.ReadFile(log)
	if err != nil {
		return ""
	}
	return string(text)
}

// explain adds advice to the error with which crun rejects a machine that mixes cgroups v1 and v2. crun accepts such a
// machine only if v2 has no controllers, not even unused ones. left lists the controllers that v2 still has.
func explain(err error, left []string) error {
	if !strings.Contains(err.Error(), "hybrid mode not supported") || len(left) == 0 {
		return err
	}
	return fmt.Errorf("%w; this machine mixes cgroup versions 1 and 2, and crun does not support that; move the remaining version 2 controllers to version 1 (%s), or use runc", err, strings.Join(mountCommands(left), "; "))
}

// mountCommands returns shell commands that mount controllers as hierarchies of version 1.
func mountCommands(controllers []string) []string {
	var commands []string
	for _, c := range controllers {
		commands = append(commands, fmt.Sprintf("mkdir -p /sys/fs/cgroup/%s && mount -t cgroup -o %s cgroup /sys/fs/cgroup/%s", c, c, c))
	}
	return commands
}
