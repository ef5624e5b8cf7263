package docker

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"net"
	"os"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/moby/moby/api/types/system"
	"github.com/moby/moby/client"
	"golang.org/x/sys/unix"

	"gavel/internal/base/retry"
	"gavel/sandbox"
	"gavel/sandbox/container"
)

// connect makes the client without calling the engine. The engine must be on this machine,
// because it gets the paths of inputs and scratch directories.
func connect(host string) (*client.Client, error) {
	if host == "" {
		host = os.Getenv(client.EnvOverrideHost)
	}
	if host == "" {
		host = client.DefaultDockerHost
	}
	if !strings.HasPrefix(host, "unix://") {
		return nil, fmt.Errorf("the Docker engine at %s might be on another machine, where it cannot read the build's files; set DOCKER_HOST to a unix:// socket on this machine", host)
	}
	engine, err := client.New(client.WithHost(host))
	if err != nil {
		return nil, fmt.Errorf("connecting to the Docker engine at %s: %w", host, err)
	}
	return engine, nil
}

// queryEngine reads the engine's properties, and checks that the engine can run commands.
func (r *Runner) queryEngine(ctx context.Context) error {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	answer, err := r.engine.Info(ctx, client.InfoOptions{})
	if err != nil {
		return container.Unavailable(r.unreachableError(err))
	}
	info := answer.Info
	// Without an answer the engine counts as Docker's. Try fails if it is not.
	if version, _ := r.engine.ServerVersion(ctx, client.ServerVersionOptions{}); isPodman(version) {
		return container.Unavailable(fmt.Errorf("the engine at %s is Podman %s, which accepts neither gavel's filter of system calls nor its mounts through Docker's API; use --sandbox oci, which needs only Podman's crun or runc, or --sandbox native", r.engine.DaemonHost(), version.Version))
	}
	if err := checkEngine(info, r.config.Runtime); err != nil {
		return container.Unavailable(err)
	}
	r.cpus = info.NCPU
	r.dataDir, r.spareBytes = info.DockerRootDir, diskSpareBytes
	r.containerd = containerdImages(info)
	r.remapped = hasSecurity(info, "userns")
	r.description = sandbox.Description{
		Name:     "docker",
		InputUID: sandbox.UID,
		InputGID: sandbox.UID,
		Profiles: []sandbox.Profile{{Number: 2}, {Number: 2, OneUser: true}, {Number: 1}, {Number: 1, OneUser: true}},
		Notes:    weaknesses(info),
	}
	return nil
}

// unreachableError explains why the engine cannot be reached, and tells the user what to do.
func (r *Runner) unreachableError(err error) error {
	host := r.engine.DaemonHost()
	// The client's error does not wrap a denied permission, so the kernel is asked.
	access := unix.Faccessat(unix.AT_FDCWD, strings.TrimPrefix(host, "unix://"), unix.W_OK, unix.AT_EACCESS)
	switch {
	case client.IsErrConnectionFailed(err) && errors.Is(access, fs.ErrPermission):
		return fmt.Errorf("this user may not access the Docker engine at %s; run the worker as root: %w", host, access)
	case connectionLost(err):
		return fmt.Errorf("no Docker engine answers at %s; start it (systemctl start docker, or dockerd as root), set DOCKER_HOST, or use --sandbox native: %w", host, err)
	case errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("the Docker engine at %s does not answer in time; read its log, or restart it: %w", host, err)
	}
	return fmt.Errorf("asking the Docker engine at %s for its properties: %w", host, err)
}

// isPodman returns whether an engine is Podman's imitation of Docker.
func isPodman(v client.ServerVersionResult) bool {
	return slices.ContainsFunc(v.Components, func(c system.ComponentVersion) bool { return c.Name == "Podman Engine" })
}

// checkEngine returns an error if the engine cannot run commands at all.
func checkEngine(info system.Info, runtime string) error {
	if info.OSType != "linux" {
		return fmt.Errorf("the Docker engine runs %s containers; a Linux engine is needed", info.OSType)
	}
	if hasSecurity(info, "rootless") {
		return errors.New("the Docker engine is rootless and cannot mount overlay volumes; use an engine that runs as root, or use --sandbox native")
	}
	_, known := info.Runtimes[runtime]
	if runtime != "" && !known && !strings.ContainsAny(runtime, "./") { // runtimes given by path or by their shim's name are not listed
		names := make([]string, 0, len(info.Runtimes))
		for name := range info.Runtimes {
			names = append(names, name)
		}
		slices.Sort(names)
		return fmt.Errorf("the Docker engine has no runtime %q, only %s; add the missing runtime to the engine's daemon.json and restart the engine", runtime, strings.Join(names, ", "))
	}
	return nil
}

// hasSecurity returns whether the engine's security options contain "name=…".
func hasSecurity(info system.Info, name string) bool {
	return slices.ContainsFunc(info.SecurityOptions, func(o string) bool {
		return o == "name="+name || strings.HasPrefix(o, "name="+name+",")
	})
}

// weaknesses returns a sentence for each limit that this engine does not enforce.
func weaknesses(info system.Info) []string {
	var notes []string
	for _, w := range []struct {
		weak bool
		note string
	}{
		{!hasSecurity(info, "seccomp"), "the Docker engine filters no system calls (no seccomp)"},
		{!info.MemoryLimit, "the Docker engine cannot limit memory"},
		{info.MemoryLimit && !info.SwapLimit, "the Docker engine cannot limit swap: commands may use swap beyond their memory limit"},
		{tracersPassFilters(info.KernelVersion), "the Docker engine runs on a Linux before 4.8, where a debugger can get around the filter of system calls"},
		{!info.PidsLimit, "the Docker engine cannot limit processes"},
		{!info.CPUCfsQuota, "the Docker engine cannot limit CPU time"},
		{containerdImages(info), sandbox.NoteContainerd},
	} {
		if w.weak {
			notes = append(notes, w.note)
		}
	}
	return notes
}

func containerdImages(info system.Info) bool {
	return slices.ContainsFunc(info.DriverStatus, func(kv [2]string) bool {
		return kv[0] == "driver-type" && strings.HasPrefix(kv[1], "io.containerd.snapshotter")
	})
}

// connectionLost reports whether err means that no engine is running, or that it ended during the call. It is false for
// errors that the engine itself returned.
func connectionLost(err error) bool {
	return client.IsErrConnectionFailed(err) ||
		errors.Is(err, io.EOF) || errors.Is(err, io.ErrUnexpectedEOF) ||
		errors.Is(err, syscall.EPIPE) || errors.Is(err, syscall.ECONNRESET) ||
		errors.As(err, new(*net.OpError))
}

// retry repeats a call until the engine answers, for at most restartTimeout after the
// connection was first lost. The error is ctx's, or wraps sandbox.ErrUnavailable and the
// engine's error.
func (r *Runner) retry(ctx context.Context, what string, call func(context.Context) error) error {
	var giveUp time.Time
	for {
		once, cancel := context.WithTimeout(ctx, callTimeout)
		err := call(once)
		cancel()
		switch {
		case err == nil:
			return nil
		case ctx.Err() != nil:
			return ctx.Err()
		case !connectionLost(err):
			return container.Unavailable(fmt.Errorf("%s: %w", what, err))
		case giveUp.IsZero():
			giveUp = time.Now().Add(restartTimeout)
		case time.Now().After(giveUp):
			return container.Unavailable(fmt.Errorf("%s: %w", what, r.unreachableError(err)))
		}
		if !retry.Pause(ctx, restartPoll) {
			return ctx.Err()
		}
	}
}

// tracersPassFilters reports whether a kernel lets a tracer change a system call after seccomp has checked it.
func tracersPassFilters(version string) bool {
	var major, minor int
	_, err := fmt.Sscanf(version, "%d.%d", &major, &minor)
	return err == nil && (major < 4 || major == 4 && minor < 8)
}
