package engine

import (
	"context"
	"errors"
	"fmt"
	"os/exec"
	"path/filepath"

	"gavel/internal/protocol/trialfarm"
	"gavel/sandbox"
	"gavel/sandbox/docker"
	"gavel/sandbox/native"
	"gavel/sandbox/oci"
	"gavel/sandbox/process"
)

// The kinds of sandbox.
const (
	Native = "native"
	Docker = "docker"
	OCI    = "oci"
)

// Kinds lists the kinds of sandbox that fully isolate a build. It omits trialfarm.Sandbox, which is too weak for other
// users' builds.
var Kinds = []string{Native, Docker, OCI}

// ShowsTools reports whether a kind of sandbox runs builds with the machine's own tools.
func ShowsTools(kind string) bool { return kind == Native || kind == trialfarm.Sandbox }

// RunnerConfig chooses and configures a sandbox.
type RunnerConfig struct {
	// Kind is one of Kinds, or trialfarm.Sandbox.
	Kind string
	// Runtime is an OCI runtime. For the kind docker it is one that the Docker engine
	// knows. For the kind oci it is a program of this machine. If it is empty, the engine's
	// default or the first installed runtime that works is used.
	Runtime string
	// Dir is a directory for running builds and unpacked images. Only one process may use
	// it at a time.
	Dir string
	// ImageBytes bounds the images that are kept.
	ImageBytes int64
	// Owner is 32 hex digits that mark what this runner leaves on the machine, so that it
	// touches nothing of other runners.
	Owner string
	// DropImages makes a Docker runner delete the images that it loaded when it is closed. Docker stores them outside Dir.
	DropImages bool
	// SpareContainer makes a Docker runner keep one started container for the next build.
	SpareContainer bool
	// DockerImages lists the ids of images in the Docker engine in which a Docker runner may run commands, separated by
	// spaces.
	DockerImages string
}

// OpenRunner starts a sandbox. Call it early in a process: it may start copies of the
// process, which is still small then. Dir must exist.
func OpenRunner(ctx context.Context, c RunnerConfig) (sandbox.Runner, error) {
	scratch, images := filepath.Join(c.Dir, "sandbox"), filepath.Join(c.Dir, "images")
	switch c.Kind {
	case Docker:
		return docker.New(ctx, docker.Config{
			Runtime: c.Runtime, ScratchDir: scratch, Images: c.DockerImages, ImageBytes: c.ImageBytes, NoSpare: !c.SpareContainer, DropImages: c.DropImages, Owner: c.Owner,
		})
	case trialfarm.Sandbox:
		return process.New(scratch)
	case OCI:
		return openOCI(ctx, c.Runtime, oci.Config{ScratchDir: scratch, ImageDir: images, ImageBytes: c.ImageBytes, Owner: c.Owner})
	}
	return native.New(ctx, native.Config{ScratchDir: scratch, ImageDir: images, ImageBytes: c.ImageBytes})
}

// openOCI uses the runtime that was asked for, or else the first of the usual ones
// that is installed and works here.
func openOCI(ctx context.Context, asked string, c oci.Config) (sandbox.Runner, error) {
	if asked != "" {
		c.Runtime = asked
		return oci.New(ctx, c)
	}
	var failures []error
	for _, c.Runtime = range []string{"crun", "runc"} {
		if _, err := exec.LookPath(c.Runtime); err != nil {
			continue
		}
		r, err := oci.New(ctx, c)
		if err == nil {
			return r, nil
		}
		failures = append(failures, err)
	}
	if len(failures) == 0 {
		return nil, fmt.Errorf("%w: no OCI runtime is installed: install crun or runc, or set runtime in the worker's configuration", sandbox.ErrUnavailable)
	}
	return nil, errors.Join(failures...)
}
