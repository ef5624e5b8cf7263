// Package docker is the sandbox.Runner that runs each command in a container of this
// machine's Docker engine. Spec.Root is the id of an image that the runner took, or that
// its Config lists: it never runs a command in another. The package never pulls
// images, and never shows the engine's socket to a command. It uses only the layers
// of an image: the image's variables, entry point, user, volumes and health check have no
// effect. Every container, volume and mount that it makes is marked with its owner. When
// the same owner starts again, it removes what a killed worker left.
//
// How a run is put together, and why:
//
//   - /build is an overlay volume. Its lower layer is the input tree. The upper and work
//     directories lie on a tmpfs of Limits.DiskBytes, which this process mounts in its
//     scratch directory; only root may do that. The engine mounts the volume while the
//     container runs. Afterwards this process mounts the same layers to collect outputs.
//     Written files count as memory, too, as in /tmp.
//   - PID 1 is package container/pid1, shown read-only at pid1.Path. It sets exactly the
//     environment, umask and working directory of the Spec, and reaps orphans. Its report
//     tells a signal from an exit code, which the engine's does not.
//   - The engine keeps no log. The worker reads the log from the attached stream. When that
//     stream ends, for any reason, PID 1 ends the container. A killed engine cannot tell
//     PID 1 about that, so this process kills the container's processes itself if it loses
//     the engine.
//   - After each Run, one container is started ahead for the next Run with the same image
//     and limits; see spare. Until then it needs one waiting PID 1, one shim of the engine
//     and an empty tmpfs. No command has run in it before, and only one ever does. When the
//     Run comes, its inputs are mounted on a directory from which the container receives
//     mounts. This saves time only if there are pauses between Runs. It does not help the
//     first Run of a kind, variations, commands with a network, and runtimes that pass no
//     mounts on, such as virtual machines. With those, the runner soon stops making spares.
package docker

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"sync"

	"github.com/moby/moby/client"

	"gavel/internal/base/caches"
	"gavel/sandbox"
	"gavel/sandbox/container"
	"gavel/sandbox/rootfs"
	"gavel/sandbox/syscallfilter/profile"
)

// Config says which engine a Runner uses, and how.
type Config struct {
	// Host is the engine's socket, such as "unix:///var/run/docker.sock". If it is empty,
	// DOCKER_HOST or that path is used. The engine must run on this machine.
	Host string
	// Runtime is the engine's OCI runtime, such as "runc" or "crun". Empty means the
	// engine's default.
	Runtime string
	// ScratchDir is an absolute path of a directory for mounts. It is made if it does not
	// exist, and only one Runner can use it at a time.
	ScratchDir string
	// Images has the ids of images that a person has put into the engine, and in which commands may run. Beside them,
	// the runner uses only images that it took. Spaces separate the ids, so that a Config stays comparable.
	Images string
	// ImageBytes limits how much of the engine's disk the images that this owner took may
	// use. Layers that several images share count for each of them. 0 means no limit.
	ImageBytes int64
	// DropImages makes Close remove the images that were added with TakeImage under this Config's Owner. An image stays if
	// somebody else's container uses it.
	DropImages bool
	// NoSpare turns spares off: no container is started before its Run.
	NoSpare bool
	// Owner is the label (gavel.owner) of everything that this runner makes. Two workers
	// must not have the same, because each removes everything with its label that does not
	// belong to its own runs.
	Owner string
	// Init is the path of the static init program (sandbox/container/init) on this machine.
	// If it is empty, the program that is embedded in this binary is used, or this binary
	// itself if it is static.
	Init string
}

// Runner is a sandbox.ImageTaker that uses a Docker engine.
type Runner struct {
	engine      *client.Client
	config      Config
	initPath    string           // path of PID 1's program on this machine
	place       *container.Place // nil until taken
	shown       *container.CPUs
	seccomp     string // the filter of system calls, in the engine's form
	tracing     string // the filter for a first process that gives its command another clock
	cpus        int    // the engine's number of CPUs; it refuses higher limits
	containerd  bool   // the engine keeps images in containerd and uses their manifests' digests as ids
	remapped    bool   // the engine maps the users of containers to others of this machine
	dataDir     string // the engine's directory for images and containers
	spareBytes  int64  // how much must stay free in dataDir
	description sandbox.Description

	images caches.LRU[string, imageFacts] // by image name; an image never changes under its name

	mu       sync.Mutex
	closed   bool
	runs     map[string]bool   // runs whose container may exist, including the spare's
	lost     map[string]string // by run, the ids of containers whose run lost the engine
	uses     map[string]int64  // when an image was last used, Unix nanoseconds
	users    map[string]int    // by image name, the number of Runs that use it now
	sweepErr error             // the error of the last sweep after a run
	dropErr  error             // errors from removing unused spares

	spare    *spare // the container for the next Run of its kind; may be nil
	lastKind kind   // kind of the latest Run for which a spare was possible
	spoilt   int    // number of spares in a row that failed

	running  sync.WaitGroup // Run and TakeImage calls
	removals sync.WaitGroup // containers being removed in the background
	slots    chan struct{}  // limits the removals at the same time
	sweeping sync.Mutex     // held during the sweep after a run
	trying   sync.Mutex     // held during Try
	takes    chan struct{}  // held by the TakeImage that is working
}

// New connects to the engine, takes ScratchDir, and removes what an earlier process of the
// same owner left. Its errors wrap sandbox.ErrUnavailable and say what to do.
func New(ctx context.Context, c Config) (*Runner, error) {
	if err := c.check(); err != nil {
		return nil, container.Unavailable(err)
	}
	engine, err := connect(c.Host)
	if err != nil {
		return nil, container.Unavailable(err)
	}
	var filters [2]string
	for i, supervisor := range []bool{false, true} {
		filter, err := profile.DockerProfile(supervisor)
		if err != nil {
			return nil, container.Unavailable(fmt.Errorf("writing the system call filter: %w", err))
		}
		filters[i] = string(filter)
	}
	images := caches.NewLRU[string, imageFacts](maxImages)
	r := &Runner{
		engine:  engine,
		config:  c,
		seccomp: filters[0], tracing: filters[1],
		runs:   map[string]bool{},
		lost:   map[string]string{},
		images: images,
		uses:   map[string]int64{}, users: map[string]int{}, takes: make(chan struct{}, 1),
		slots: make(chan struct{}, maxRemovals),
	}
	if err := r.open(ctx); err != nil {
		return nil, errors.Join(err, r.release())
	}
	return r, nil
}

func (c Config) check() error {
	if c.Owner == "" {
		return errors.New("the docker sandbox is configured without an owner; set Owner to the worker's name")
	}
	if !filepath.IsAbs(c.ScratchDir) || strings.ContainsAny(c.ScratchDir, ",:\\\x00\"") {
		return fmt.Errorf("the scratch directory %q must be an absolute path without a comma, colon, quote or backslash, because mount options cannot contain them", c.ScratchDir)
	}
	return nil
}

// lists returns whether Images has an id.
func (c Config) lists(id string) bool { return slices.Contains(strings.Fields(c.Images), id) }

func (r *Runner) open(ctx context.Context) error {
	if err := r.queryEngine(ctx); err != nil {
		return err
	}
	place, err := container.TakePlace(r.config.ScratchDir, 0)
	if err != nil {
		return container.Unavailable(err)
	}
	r.place = place
	if err := r.sweep(ctx); err != nil {
		return container.Unavailable(fmt.Errorf("removing an earlier worker's leftovers from the Docker engine: %w", err))
	}
	if err := r.dropTrial(ctx); err != nil {
		return container.Unavailable(err)
	}
	if err := place.Sweep(); err != nil {
		return container.Unavailable(fmt.Errorf("removing an earlier worker's leftovers from the scratch directory: %w", err))
	}
	if err := rootfs.Remove(r.copyDir()); err != nil {
		return container.Unavailable(fmt.Errorf("removing an earlier worker's incomplete copy of an image: %w", err))
	}
	if r.shown, err = place.CPUs(); err != nil {
		return container.Unavailable(err)
	}
	path, err := container.InstallInit(r.config.ScratchDir, r.config.Init)
	if err != nil {
		return container.Unavailable(err)
	}
	r.initPath = path
	return nil
}

// Describe returns the owner that inputs must have, and notes on what this engine does not
// enforce.
func (r *Runner) Describe() sandbox.Description { return r.description }

// Close waits for runs under way and for the removal of their containers.
func (r *Runner) Close() error {
	r.mu.Lock()
	already := r.closed
	r.closed = true
	r.mu.Unlock()
	if already {
		return nil
	}
	r.running.Wait()
	r.dropSpare()
	r.removals.Wait()
	var imagesErr error
	if r.config.DropImages {
		imagesErr = r.dropImages()
	}
	return errors.Join(r.sweepErr, r.dropErr, imagesErr, r.release())
}

// release releases the scratch directory and closes the connections.
func (r *Runner) release() error {
	err := r.engine.Close()
	if r.place != nil {
		err = errors.Join(err, r.place.Release())
	}
	return err
}

var errClosed = container.Unavailable(errors.New("the docker sandbox has been closed"))

// enter registers a Run or TakeImage call, or returns an error if the Runner is closed.
func (r *Runner) enter() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.closed {
		return errClosed
	}
	r.running.Add(1)
	return nil
}
