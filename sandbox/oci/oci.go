package oci

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"

	"github.com/opencontainers/runtime-spec/specs-go"

	"gavel/sandbox"
	"gavel/sandbox/container"
	"gavel/sandbox/cpupriority"
	"gavel/sandbox/native"
	"gavel/sandbox/rootfs"
	"gavel/sandbox/selftest"
	"gavel/sandbox/syscallfilter/profile"
)

// Config says which runtime a Runner uses, and how.
type Config struct {
	// Runtime is the runtime's program: a path, or a name that is looked up in PATH, such
	// as "runc" or "crun".
	Runtime string
	// ScratchDir is an absolute path of a directory for the runtime's state and the
	// runner's own files. It is made if it does not exist, and only one Runner can use it
	// at a time.
	ScratchDir string
	// ImageDir is the directory for unpacked images (rootfs.Store), and ImageBytes limits
	// how much disk space they take. 0 means no limit.
	ImageDir   string
	ImageBytes int64
	// Owner marks everything that this runner makes. Two workers must not have the same
	// owner, because each removes everything of its owner that does not belong to its own
	// runs.
	Owner string
	// Init is the path of the static init program (sandbox/container/init) on this machine.
	// If it is empty, the program that is embedded in this binary is used, or this binary
	// itself if it is static.
	Init string
}

// Runner is a sandbox.ImageTaker that uses an OCI runtime.
type Runner struct {
	priorities cpupriority.Groups

	config      Config
	runtime     runtime
	name        string // made from the owner; names directories and cgroups
	parent      string // the cgroup that systemd delegated to this process; empty means the top
	place       *container.Place
	store       *rootfs.Store
	shown       *container.CPUs
	filter      *specs.LinuxSeccomp
	tracing     *specs.LinuxSeccomp // for commands with their own clock
	swap        bool                // whether the kernel can limit swap
	description sandbox.Description

	mu      sync.Mutex
	closed  bool
	running sync.WaitGroup // Run and TakeImage calls
}

// mountsDir is where runners mount. It is outside ScratchDir, because the container's root
// must be able to reach the mounts, and ScratchDir may be in a directory that only its
// owner can enter.
const mountsDir = "/run"

// New returns a Runner. It finds the OCI runtime, locks the runner's directories, and removes what an earlier process
// with the same Config.Owner left. It then runs one container as a test. Its errors wrap sandbox.ErrUnavailable and say
// what to do.
func New(ctx context.Context, c Config) (*Runner, error) {
	if err := c.check(); err != nil {
		return nil, container.Unavailable(err)
	}
	sum := sha256.Sum256([]byte(c.Owner))
	r := &Runner{config: c, name: fmt.Sprintf("gavel-oci-%x", sum[:6]), filter: profile.OCI(false), tracing: profile.OCI(true)}
	if err := r.open(ctx); err != nil {
		if ctx.Err() == nil {
			err = container.Unavailable(err)
		}
		return nil, errors.Join(err, r.release())
	}
	return r, nil
}

func (c Config) check() error {
	if c.Owner == "" {
		return errors.New("the oci sandbox is configured without an owner; set Owner to the worker's name")
	}
	for _, d := range []struct{ name, dir string }{{"scratch", c.ScratchDir}, {"image", c.ImageDir}} {
		if !filepath.IsAbs(d.dir) {
			return fmt.Errorf("the %s directory %q of the oci sandbox is not an absolute path", d.name, d.dir)
		}
	}
	if os.Geteuid() != 0 {
		return errors.New("the oci sandbox mounts file systems and maps users, and only root may do that; run the worker as root, or use --sandbox native")
	}
	return nil
}

func (r *Runner) open(ctx context.Context) error {
	var err error
	if r.runtime, err = findRuntime(ctx, r.config.Runtime, r.statePath()); err != nil {
		return err
	}
	if r.place, err = container.TakePlace(filepath.Join(mountsDir, r.name), sandbox.IDBase); err != nil {
		return err
	}
	var kept error // why no cgroup of systemd can be used
	r.parent, kept = native.OwnGroup()
	if err := r.sweep(ctx); err != nil {
		return fmt.Errorf("removing an earlier worker's leftovers: %w", err)
	}
	if err := r.makeSkeleton(); err != nil {
		return err
	}
	if r.shown, err = r.place.CPUs(); err != nil {
		return err
	}
	if r.store, err = rootfs.OpenStore(r.config.ImageDir, r.config.ImageBytes, rootfs.Options{Shift: sandbox.IDBase}); err != nil {
		return err
	}
	hierarchies, err := findHierarchies()
	if err != nil {
		return err
	}
	r.swap = hierarchies.limitSwap()
	r.description = sandbox.Description{
		Name: "oci", InputUID: sandbox.IDBase + sandbox.UID, InputGID: sandbox.IDBase + sandbox.UID,
		Profiles: []sandbox.Profile{{Number: 2}, {Number: 1}}, Notes: r.runtime.notes(r.swap),
	}
	err = r.try(ctx)
	if err != nil && r.parent != "" && ctx.Err() == nil { // perhaps the runtime does not work in that cgroup
		r.parent, kept = "", err
		err = r.try(ctx)
	}
	if kept != nil {
		r.description.Notes = append(r.description.Notes, "the cgroups of containers are at the top of the tree, where systemd may change them at any time: "+kept.Error())
	}
	return err
}

// try runs a container without an image. It contains only PID 1's program.
func (r *Runner) try(ctx context.Context) error {
	empty := filepath.Join(r.config.ScratchDir, "empty")
	if err := os.MkdirAll(empty, 0o755); err != nil {
		return err
	}
	res, err := r.runIn(ctx, selftest.Spec(empty), "")
	if err != nil {
		err = explain(err, unifiedControllers())
	} else {
		err = selftest.Check(res)
	}
	if err != nil {
		return fmt.Errorf("testing runtime %s: %w", r.runtime.path, err)
	}
	return nil
}

// Try starts a container without an image. The error is ctx's, or wraps sandbox.ErrUnavailable.
func (r *Runner) Try(ctx context.Context) error {
	if err := r.enter(); err != nil {
		return err
	}
	defer r.running.Done()
	return selftest.Blame(ctx, r.try(ctx))
}

// Roots lists the unpacked images.
func (r *Runner) Roots(context.Context) ([]string, error) { return r.store.Roots(), nil }

// TakeImage unpacks an image, unless it is unpacked already.
func (r *Runner) TakeImage(ctx context.Context, img sandbox.Image) (string, error) {
	if err := r.enter(); err != nil {
		return "", err
	}
	defer r.running.Done()
	root, err := r.store.Take(ctx, img)
	if err != nil && ctx.Err() == nil && !errors.Is(err, sandbox.ErrRefused) && !errors.Is(err, sandbox.ErrUnavailable) {
		return "", container.Unavailable(err)
	}
	return root, err
}

// DropUnusedImages removes the images that TakeImage added and that no command uses. Call it when the disk is full.
func (r *Runner) DropUnusedImages(context.Context) error {
	if err := r.enter(); err != nil {
		return err
	}
	defer r.running.Done()
	return r.store.DropUnused()
}

// Describe returns the owner that inputs must have, and notes on the runtime.
func (r *Runner) Describe() sandbox.Description { return r.description }

// Close waits for runs under way.
func (r *Runner) Close() error {
	r.mu.Lock()
	already := r.closed
	r.closed = true
	r.mu.Unlock()
	if already {
		return nil
	}
	r.running.Wait()
	return r.release()
}

// release releases the directories.
func (r *Runner) release() error {
	var errs []error
	if r.store != nil {
		errs = append(errs, r.store.Close())
	}
	if r.place != nil {
		errs = append(errs, r.removeCgroups(), r.place.Remove())
	}
	return errors.Join(errs...)
}

// enter registers a call, or returns an error if the Runner is closed.
func (r *Runner) enter() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return container.Unavailable(errors.New("the oci sandbox has been closed"))
	}
	r.running.Add(1)
	return nil
}

// image returns the directory of an unpacked image, which stays until release is called.
func (r *Runner) image(root string) (dir string, release func(), err error) {
	if root == sandbox.HostRoot {
		return "", nil, container.Refuse("root file system %q needs a worker that was started with --sandbox native; this worker runs builds only in images", root)
	}
	dir, release, err = r.store.Acquire(root)
	if errors.Is(err, fs.ErrNotExist) {
		return "", nil, container.Refuse("this worker does not have image %s; add the image to the worker first", root)
	}
	if err != nil {
		return "", nil, container.Unavailable(err)
	}
	return dir, release, nil
}
