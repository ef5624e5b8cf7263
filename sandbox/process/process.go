// Package process runs commands without namespaces. It uses Landlock and seccomp, which both work in an ordinary
// container. It is weaker than the other sandboxes, so use it only to try gavel on your own code. A command runs as the
// worker's user. It can read the machine's tools and write its own directories, but cannot open sockets. When Run
// returns, the command's processes and files are gone, unless its supervisor got SIGKILL.
//
// For each command, this program runs again as two helper processes. The supervisor adopts and kills the command's
// processes. The launcher drops its privileges and execs the command.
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
	prefix   string   // the path prefix of each command's directory
	readable []string // the machine's files that commands may read
	landlock int      // the kernel's version of Landlock

	mu      sync.Mutex // guards `closed`; held during running.Add, so that no run starts after Close
	closed  bool
	running sync.WaitGroup
}

// New returns a runner for the worker that owns the directory `scratch`. It removes the files that an earlier runner left.
// Only one runner may use scratch at a time. Errors wrap sandbox.ErrUnavailable.
//
// Commands run in the machine's temporary directory, not in scratch, because a farm's directory is often inside a project.
// Tools that search parent directories would find that project's go.mod or .git, and fail to read it.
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
	r := &Runner{prefix: filepath.Join(temporary, fmt.Sprintf("gavel-build-%x-", owner[:6])), readable: Readable(), landlock: version}
	for _, dir := range r.directories() {
		_ = rootfs.Remove(dir) // ignore errors: the directory may belong to another user
	}
	return r, nil
}

func (r *Runner) directories() (dirs []string) {
	parent, prefix := filepath.Split(r.prefix)
	entries, _ := os.ReadDir(parent) // if parent is unusable, Run reports that later
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) {
			dirs = append(dirs, parent+e.Name())
		}
	}
	return dirs
}

// Describe implements sandbox.Runner. The notes list the protections that the sandbox lacks on this kernel.
func (r *Runner) Describe() sandbox.Description {
	notes := []string{
		"builds run as your user, without namespaces: they have no /build, /tmp or loopback, and an output that contains the build directory's path is not reproducible",
		"a build can see your other processes and the names of your files, and can change the modes and times of your files. Limits on memory, processes and disk are enforced by polling, and CPU is not bounded",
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

// profiles lists the supported profiles. OneUser affects only the files of an image, and this runner has no images, so it supports both values.
// It ignores every limit of CPUs, so the numbers 1 and 2 behave alike here.
var profiles = []sandbox.Profile{{Number: 2, OneUser: true}, {Number: 2}, {Number: 1, OneUser: true}, {Number: 1}}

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
		return sandbox.Result{}, fmt.Errorf("%w: the sandbox \"process\" has no %s", sandbox.ErrRefused, what)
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

// lacking returns the name of a feature that s needs and this sandbox does not support, or "".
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
