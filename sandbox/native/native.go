// Package native runs commands in Linux namespaces, without an engine or a daemon. It
// decides what a sandbox shows and limits; a small spawner process (package box) builds the
// sandbox. It never interprets what a command does and never touches the network. It needs
// no root if the kernel lets users make namespaces. When Run returns, every process of the
// run is gone. Its sandbox may stay for the account's next command. If the worker is killed, the kernel ends the processes,
// and the next New removes the rest.
package native

import (
	"context"
	"crypto/rand"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"golang.org/x/sys/unix"

	"gavel/internal/base/caches"
	"gavel/internal/base/hostos"
	"gavel/sandbox"
	"gavel/sandbox/cpupriority"
	"gavel/sandbox/cpus"
	"gavel/sandbox/native/box"
	"gavel/sandbox/rootfs"
)

// IDBase is the host UID of the sandbox's user 0, if the worker can choose users (Description.InputUID is then not -1).
// User n inside the sandbox is IDBase+n on the host. So an image whose file owners were shifted by IDBase has the right
// owners inside.
const IDBase = box.HostBase

// MaybeInit runs the spawner or a sandbox's first process if this process was started as
// one, and then never returns. A program that uses New without the embedded init must call
// it at the beginning of main. So must its tests.
func MaybeInit() {
	if box.IsRole() {
		box.Main()
	}
}

// Config sets up a Runner.
type Config struct {
	// ScratchDir is an existing directory for the runner's own small files. New removes
	// what killed runners left there.
	ScratchDir string
	// ImageDir is the directory for unpacked images. It is made if it does not exist. If it
	// is empty, the runner takes no images. A person can also put images there, each in a
	// directory that is named after the 64 hex digits of its config's digest.
	ImageDir string
	// ImageBytes limits how much disk space images take. 0 means no limit.
	ImageBytes int64
}

// Runner is the native sandbox.Runner.
type Runner struct {
	config     Config
	dir        string   // this runner's directory, in ScratchDir
	lock       *os.File // held as long as the runner lives
	goroot     goroot
	store      *rootfs.Store // nil without Config.ImageDir
	cgroups    *cgroups      // nil if the machine does not allow them
	spawner    *spawner
	spread     *cpus.Spread
	ranged     bool // sandboxes have a range of the machine's users, from IDBase on
	copies     bool // inputs are copied, because this kernel's tmpfs cannot be an overlay's upper layer
	notes      []string
	priorities cpupriority.Groups
	rooms      caches.LRU[roomKey, *room]

	mu      sync.Mutex // guards closed, spare and kept, and running.Add while closed is checked
	closed  bool
	running sync.WaitGroup
	spare   chan *cell // delivers the box that waits for the next Run; nil if there is none
	kept    []*cell    // those that wait for another command, by the time since when they do
	expires bool       // expire will be called
}

var _ sandbox.ImageTaker = (*Runner)(nil)

// dirPrefix begins the names of the runner's directories in ScratchDir and in the cgroup
// file systems.
const dirPrefix = "gavel-"

// initBinary is the program of the spawner, if the tag gavel_init has embedded it. It is nil in a plain go build, and
// the program then starts itself as the spawner.
var initBinary []byte

// New starts a runner and builds one sandbox to try it. Its errors wrap ErrUnavailable and
// say what the operator of the machine can do.
func New(ctx context.Context, c Config) (*Runner, error) {
	r := &Runner{config: c, goroot: findGoroot()}
	r.rooms = caches.NewLRU[roomKey, *room](maxRooms)
	if err := r.open(ctx, initBinary); err != nil {
		return nil, errors.Join(withAdvice(err), r.release())
	}
	r.makeSpare()
	return r, nil
}

func (r *Runner) open(ctx context.Context, binary []byte) error {
	users, groups, err := readIDMaps()
	if err != nil {
		return unavailable(err)
	}
	if r.ranged, err = chooseUsers(os.Getuid(), users, groups); err != nil {
		return unavailable(err)
	}
	// This comes first, while this process is small.
	if r.spawner, err = startSpawner(binary); err != nil {
		return err
	}
	if r.spread, err = cpus.NewSpread(); err != nil {
		return unavailable(err)
	}
	if len(binary) == 0 {
		r.notes = append(r.notes, sandbox.NoteSlowStart)
	}
	if r.copies = !tmpfsKeepsAttributes(); r.copies {
		r.notes = append(r.notes, sandbox.NoteInputsCopied)
	}
	if err := sweep(r.config.ScratchDir); err != nil {
		r.notes = append(r.notes, "files of a worker that was killed could not be removed: "+err.Error())
	}
	if err := r.openImages(); err != nil {
		return unavailable(err)
	}
	if err := r.makeDir(); err != nil {
		return unavailable(err)
	}
	if r.cgroups, err = openCgroups(filepath.Base(r.dir)); err == nil {
		if err = r.try(ctx); err == nil {
			if len(r.cgroups.unbound) > 0 {
				r.notes = append(r.notes, "CPU time is not limited, because the cpu controller is not delegated to this worker (to change that: systemctl edit user@.service: Delegate=cpu memory pids)")
			}
			return nil
		}
		// Perhaps the cgroups do not work. That only shows when they are used, so it is
		// tried without them next.
		_ = r.cgroups.close() // if this fails, a later New removes the rest
		r.cgroups = nil
	}
	r.notes = append(r.notes, "limits are weaker, because this worker cannot use cgroups ("+err.Error()+"), so memory is polled: it can be exceeded for a moment, pipes and sockets count as if they were full, and what is in files without names is not counted if a process hides its descriptors or has sent them to nobody yet; processes are bounded by a resource limit, and CPU is not bounded")
	return r.try(ctx)
}

// tmpfsKeepsAttributes reports whether a tmpfs can store the extended attributes with which an overlay in a user
// namespace marks removed directories. It tests this on an in-memory file, which is also in a tmpfs.
func tmpfsKeepsAttributes() bool {
	fd, err := unix.MemfdCreate("gavel-attributes", unix.MFD_CLOEXEC)
	if err != nil {
		return false
	}
	defer unix.Close(fd)
	return unix.Fsetxattr(fd, "user.gavel", []byte("1"), 0) == nil
}

// makeDir makes and locks the runner's own directory.
func (r *Runner) makeDir() error {
	var id [6]byte
	if _, err := rand.Read(id[:]); err != nil {
		return err
	}
	r.dir = filepath.Join(r.config.ScratchDir, dirPrefix+hex.EncodeToString(id[:]))
	if err := os.Mkdir(r.dir, 0o755); err != nil {
		return fmt.Errorf("creating the runner's directory: %w", err)
	}
	lock, err := lockDir(r.dir)
	if err != nil {
		return err
	}
	r.lock = lock
	if err := writeEtc(r.etcDir(), "/etc"); err != nil {
		return fmt.Errorf("copying /etc: %w", err)
	}
	// If the machine has none, the sandbox gets an empty one.
	if err := copyFile("/etc/"+resolvConf, filepath.Join(r.dir, resolvConf)); errors.Is(err, os.ErrNotExist) {
		err = os.WriteFile(filepath.Join(r.dir, resolvConf), nil, 0o644)
		if err != nil {
			return fmt.Errorf("copying /etc/%s: %w", resolvConf, err)
		}
	} else if err != nil {
		return err
	}
	for _, d := range []string{"empty", "cpus"} {
		if err := os.Mkdir(filepath.Join(r.dir, d), 0o755); err != nil {
			return err
		}
	}
	return makeReadable(r.etcDir(), filepath.Join(r.dir, resolvConf), filepath.Join(r.dir, "empty"))
}

// makeReadable gives all files and directories at and below paths their usual modes, whatever the umask was.
func makeReadable(paths ...string) (err error) {
	for _, path := range paths {
		err = errors.Join(err, filepath.WalkDir(path, func(p string, e fs.DirEntry, err error) error {
			switch {
			case err != nil || e.Type()&fs.ModeSymlink != 0:
				return err
			case e.IsDir():
				return os.Chmod(p, 0o755)
			}
			return os.Chmod(p, 0o644)
		}))
	}
	return err
}

func (r *Runner) etcDir() string { return filepath.Join(r.dir, "etc") }

// try builds a sandbox in which nothing runs.
func (r *Runner) try(ctx context.Context) error { return r.tryWith(ctx, filepath.Join(r.dir, "empty")) }

func (r *Runner) tryWith(ctx context.Context, inputs string) error {
	_, err := r.run(ctx, sandbox.Spec{Root: sandbox.HostRoot, InputDir: inputs, Limits: sandbox.Limits{}.WithDefaults()}, "")
	return err
}

// TryInputs implements sandbox.InputsTrier.
func (r *Runner) TryInputs(ctx context.Context, dir string) error {
	leave, err := r.enter()
	if err != nil {
		return err
	}
	defer leave()
	return r.tryWith(ctx, dir)
}

// Describe returns the owner that inputs must have, and notes on what is weaker on this
// machine.
func (r *Runner) Describe() sandbox.Description {
	d := sandbox.Description{Name: "native", InputUID: -1, InputGID: -1, Profiles: r.profiles(), Warm: true, CopiesInputs: r.copies, Notes: slices.Clone(r.notes)}
	if r.ranged {
		d.InputUID, d.InputGID = IDBase+sandbox.UID, IDBase+sandbox.UID
	}
	return d
}

// enter registers a call in progress. Close waits until the returned function leave is called.
func (r *Runner) enter() (leave func(), err error) {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return nil, fmt.Errorf("%w: the runner is closed", sandbox.ErrUnavailable)
	}
	r.running.Add(1)
	return r.running.Done, nil
}

// PathTail returns the directory that the runner appends to PATH for HostRoot: GOROOT's
// bin, if the machine has Go. The host's fingerprint contains it.
func (r *Runner) PathTail() []string { return r.goroot.pathTail() }

// Close waits for running commands and releases everything that the runner holds.
func (r *Runner) Close() error {
	r.mu.Lock()
	r.closed = true
	r.mu.Unlock()
	r.running.Wait()
	return errors.Join(r.dropSpare(), r.dropKept(), r.release())
}

func (r *Runner) release() error {
	if r.spawner != nil {
		r.spawner.close()
	}
	var failures []error
	if r.cgroups != nil {
		failures = append(failures, r.cgroups.close())
	}
	if r.store != nil {
		failures = append(failures, r.store.Close())
	}
	if r.lock != nil {
		failures = append(failures, os.RemoveAll(r.dir), r.lock.Close())
	}
	return errors.Join(failures...)
}

// lockDir takes the lock that shows that the runner of dir is alive. The kernel releases it
// when the process ends.
func lockDir(dir string) (*os.File, error) {
	return hostos.LockFile(filepath.Join(dir, "lock"), 0o600, 0)
}

// sweep removes what killed runners left in scratch and in the cgroup file systems. Their
// processes died with them.
func sweep(scratch string) error {
	dirs, err := filepath.Glob(filepath.Join(scratch, dirPrefix+"*"))
	if err != nil {
		return err
	}
	var failures []error
	for _, dir := range dirs {
		lock, err := lockDir(dir)
		if err != nil { // its runner is alive, or it is not a runner's directory
			continue
		}
		// The directory is removed last, because its name is needed to find the rest.
		if err = sweepCgroups(filepath.Base(dir)); err == nil {
			err = os.RemoveAll(dir)
		}
		failures = append(failures, err, lock.Close())
	}
	return errors.Join(failures...)
}
