// Package process runs commands without namespaces, on Landlock and seccomp, which both work in an ordinary container.
// It is weaker than the other sandboxes, and only for trying gavel on one's own code: a command runs as the worker's
// user, in a directory of its own. It can read the machine's tools, write its own directories, and open no socket.
// When Run returns, the command's processes and files are gone, unless its supervisor got SIGKILL.
//
// Each command has two helpers, which are this program again. The supervisor adopts and ends the command's processes.
// The launcher gives up its rights and becomes the command.
package process

import (
	"context"
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"gavel/sandbox"
	"gavel/sandbox/rootfs"
)

// Runner is the sandbox.Runner without namespaces.
type Runner struct {
	prefix   string   // begins the path of each command's directory
	readable []string // the machine's files that commands may read
	landlock int      // the kernel's version of Landlock

	mu      sync.Mutex // guards closed, and running.Add while closed is checked
	closed  bool
	running sync.WaitGroup
}

// New starts the runner of the worker that owns the directory scratch, and removes what an earlier one has left. Only
// one runner may use scratch at a time. Errors wrap ErrUnavailable.
//
// Commands run in the machine's temporary directory. A farm often lies in a project, and tools that search upwards
// would find that project's go.mod or .git, which they may not read.
func New(scratch string) (*Runner, error) {
	version, err := landlockVersion()
	if err != nil {
		return nil, unavailable(err)
	}
	if scratch, err = filepath.Abs(scratch); err == nil {
		scratch, err = filepath.EvalSymlinks(scratch)
	}
	if err != nil {
		return nil, unavailable(err)
	}
	temporary, err := filepath.Abs(os.TempDir())
	if err != nil {
		return nil, unavailable(err)
	}
	owner := sha256.Sum256([]byte(scratch))
	r := &Runner{prefix: filepath.Join(temporary, fmt.Sprintf("gavel-build-%x-", owner[:6])), readable: readable(), landlock: version}
	if tree := treeWith(r.readable, scratch); tree != "" {
		return nil, unavailable(fmt.Errorf("builds may read all of %s, so they could read the keys beside %s. Choose a directory elsewhere", tree, scratch))
	}
	for _, dir := range r.directories() {
		_ = rootfs.Remove(dir) // another user may have made it
	}
	return r, nil
}

// directories returns the directories of this runner's commands.
func (r *Runner) directories() (dirs []string) {
	parent, prefix := filepath.Split(r.prefix)
	entries, _ := os.ReadDir(parent) // Run reports a directory that cannot be used
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) {
			dirs = append(dirs, parent+e.Name())
		}
	}
	return dirs
}

// Describe implements sandbox.Runner. Its notes say what the sandbox does not stop on this kernel.
func (r *Runner) Describe() sandbox.Description {
	notes := []string{
		"builds run as your user, without namespaces: they have no /build, /tmp or loopback, and a result that records its path does not reproduce",
		"a build can see your other processes and the names of your files, and can change the modes and times of your files. Memory, processes and disk are polled, and CPU is not bounded",
	}
	if r.landlock < landlockSignals {
		notes = append(notes, "a build can send signals to your other processes, because this kernel is older than Linux 6.12")
	}
	if r.landlock < landlockTruncate {
		notes = append(notes, "a build can truncate your files, because this kernel is older than Linux 6.2")
	}
	if r.landlock < landlockMoves {
		notes = append(notes, "a build cannot rename or link a file into another directory, because this kernel is older than Linux 5.19")
	}
	return sandbox.Description{
		Name: "process", InputUID: -1, InputGID: -1, Notes: notes, Profiles: slices.Clone(profiles),
		CannotVary: []string{"WorkRoot", "Hostname", "UID", "Umask", "Locale", "TimeZone", "Clock", "CPUs", "ReverseOrder", "FixedAddresses"},
	}
}

// profiles lists the profiles for both kinds of file ownership. They do not differ here, because this runner has no images.
var profiles = []sandbox.Profile{{Number: 1, OneUser: true}, {Number: 1}}

// Roots implements sandbox.Runner.
func (r *Runner) Roots(context.Context) ([]string, error) { return []string{sandbox.HostRoot}, nil }

// Run implements sandbox.Runner.
func (r *Runner) Run(ctx context.Context, s sandbox.Spec) (sandbox.Result, error) {
	s, err := s.Complete()
	if err == nil {
		_, err = s.ProfileAmong(profiles)
	}
	if err != nil {
		return sandbox.Result{}, err
	}
	if what := lacking(s); what != "" {
		return sandbox.Result{}, fmt.Errorf("%w: the sandbox process has no %s", sandbox.ErrRefused, what)
	}
	if err := s.ValidateInputs(); err != nil {
		return sandbox.Result{}, err
	}
	r.mu.Lock()
	if r.closed {
		r.mu.Unlock()
		return sandbox.Result{}, fmt.Errorf("%w: the runner is closed", sandbox.ErrUnavailable)
	}
	r.running.Add(1)
	r.mu.Unlock()
	defer r.running.Done()
	return r.run(ctx, s)
}

// lacking names a feature that the Spec needs and that only a full sandbox has, or returns "".
func lacking(s sandbox.Spec) string {
	switch {
	case s.Root != sandbox.HostRoot:
		return "images"
	case s.Variation.Varies():
		return "variation"
	case s.Network:
		return "network"
	case s.Warm != nil:
		return "warm directories"
	}
	return ""
}

// Close implements sandbox.Runner.
func (r *Runner) Close() error {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.running.Wait()
	return nil
}

func unavailable(err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("%w: %w", sandbox.ErrUnavailable, err)
}
