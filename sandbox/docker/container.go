package docker

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"

	engine "github.com/moby/moby/api/types/container"
	"github.com/moby/moby/api/types/mount"

	"gavel/sandbox"
	"gavel/sandbox/container"
	"gavel/sandbox/container/pid1"
)

// The labels on everything that this runner makes in an engine.
const (
	ownerLabel = "gavel.owner" // Config.Owner
	runLabel   = "gavel.run"   // the run's id
)

// hiddenSys lists the paths in /sys that an engine hides by default. They are repeated here because a container's own
// list replaces the engine's.
var hiddenSys = []string{"/sys/firmware", "/sys/devices/virtual/powercap"}

// readonlyProc lists the paths in /proc that an engine makes read-only by default. They are repeated here because a
// container's own list replaces the engine's.
var readonlyProc = []string{"/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"}

// files are one run's directories on this machine.
type files struct {
	scratch container.Scratch
	cpus    string // the directory with the files that show the command's CPUs
}

// containerName returns a unique name. If the answer to a create call is lost, the call can
// be repeated with the same name.
func containerName(run string) string { return "gavel-" + run }

func (r *Runner) labels(run string) map[string]string {
	return map[string]string{ownerLabel: r.config.Owner, runLabel: run}
}

// containerConfig returns a container config that overrides every effective setting in the image's config. Volumes
// cannot be overridden, so the image must have none.
func (r *Runner) containerConfig(run string, s sandbox.Spec, facts imageFacts) *engine.Config {
	v := s.Surroundings()
	return &engine.Config{
		Image:       facts.id,
		Entrypoint:  []string{pid1.Path},
		Cmd:         []string{},      // PID 1 receives the command on standard input
		Env:         facts.variables, // a name without a value removes the variable, which would reach PID 1
		User:        fmt.Sprintf("%d:%d", v.UID, v.UID),
		Hostname:    v.Hostname,
		WorkingDir:  "/",
		Healthcheck: &engine.HealthConfig{Test: []string{"NONE"}},
		Labels:      r.labels(run),
		StopSignal:  "SIGKILL",
		// Standard input tells PID 1 whether the worker lives: the engine closes it when
		// the worker's connection ends, and PID 1 then ends the container.
		AttachStdin: true, OpenStdin: true, StdinOnce: true,
		AttachStdout: true, AttachStderr: true,
	}
}

// hostConfig returns the settings that isolate the container. s.Limits must have its defaults filled in.
func (r *Runner) hostConfig(run string, s sandbox.Spec, f files) *engine.HostConfig {
	pids := container.Pids(s)
	filter := r.seccomp
	if s.Variation.Clock != nil {
		filter = r.tracing
	}
	h := &engine.HostConfig{
		NetworkMode:    "none",
		Runtime:        r.config.Runtime,
		CapDrop:        []string{"ALL"},
		SecurityOpt:    []string{"no-new-privileges", "seccomp=" + filter},
		MaskedPaths:    append(sandbox.HiddenProc(), hiddenSys...),
		ReadonlyRootfs: true,
		IpcMode:        "private",
		CgroupnsMode:   engine.CgroupnsModePrivate, // hides the host's cgroup paths
		LogConfig:      engine.LogConfig{Type: "none"},
		Mounts:         r.mounts(run, s, f),
		Tmpfs: map[string]string{
			"/tmp":     fmt.Sprintf("rw,exec,nosuid,nodev,mode=1777,size=%d", s.Limits.DiskBytes),
			"/dev/shm": fmt.Sprintf("rw,exec,nosuid,nodev,mode=1777,size=%d", container.SharedMemoryBytes), // the engine's own is noexec
		},
		Memory:     s.Limits.Memory(),
		MemorySwap: s.Limits.Memory(), // the sum of memory and swap, so there is no swap
		PidsLimit:  &pids,
		NanoCPUs:   min(s.Limits.Quota()*1e6, int64(r.cpus)*1e9),
	}
	if s.Profile.OneUser {
		for dir := range h.Tmpfs {
			h.Tmpfs[dir] += fmt.Sprintf(",uid=%d,gid=%[1]d", s.Surroundings().UID)
		}
		h.ReadonlyPaths = append(slices.Clone(readonlyProc), "/dev")
	}
	if tmp, onDisk := f.scratch.Tmp(); onDisk {
		delete(h.Tmpfs, "/tmp")
		h.Mounts = append(h.Mounts, mount.Mount{Type: mount.TypeBind, Source: tmp, Target: "/tmp"})
	}
	if s.Yield != nil {
		h.CPUShares = lowShares
	}
	if s.Network {
		h.NetworkMode = "host"
	}
	if r.remapped {
		h.UsernsMode = "host" // the command's user id must be the same on the host, because it owns the inputs
	}
	return h
}

// mounts returns the mounts of PID 1's program, the build directory, the CPU files and the
// NameFiles.
func (r *Runner) mounts(run string, s sandbox.Spec, f files) []mount.Mount {
	work := s.Surroundings().WorkRoot
	mounts := []mount.Mount{
		{Type: mount.TypeBind, Source: r.initPath, Target: pid1.Path, ReadOnly: true},
		r.workMount(run, work, f.scratch),
	}
	for _, name := range slices.Sorted(maps.Keys(container.CPUFiles)) {
		mounts = append(mounts, mount.Mount{Type: mount.TypeBind, Source: filepath.Join(f.cpus, name), Target: container.CPUFiles[name], ReadOnly: true})
	}
	for _, name := range container.NameFiles {
		if s.Network && name == "resolv.conf" {
			continue // the engine shows the machine's own file
		}
		mounts = append(mounts, mount.Mount{Type: mount.TypeBind, Source: f.scratch.Name(name), Target: "/etc/" + name, ReadOnly: true})
	}
	return mounts
}

// workMount returns the mount for the build directory. It is the copy of the inputs if there is one, whose file system
// is already nosuid and nodev. For a container that is started in advance, it is the empty Scratch.Slot. Otherwise it
// is an overlay over the inputs.
func (r *Runner) workMount(run, target string, sc container.Scratch) mount.Mount {
	if dir, copied := sc.Copy(); copied {
		return mount.Mount{Type: mount.TypeBind, Source: dir, Target: target}
	}
	if dir, ahead := sc.Slot(); ahead {
		return mount.Mount{
			Type: mount.TypeBind, Source: dir, Target: target,
			BindOptions: &mount.BindOptions{Propagation: mount.PropagationRSlave},
		}
	}
	return mount.Mount{
		// It has no name, so the engine removes it together with the container.
		Type: mount.TypeVolume, Target: target,
		VolumeOptions: &mount.VolumeOptions{
			NoCopy: true,
			Labels: r.labels(run),
			DriverConfig: &mount.Driver{Name: "local", Options: map[string]string{
				"type":   "overlay",
				"device": "overlay",
				"o":      "nosuid,nodev," + sc.OverlayOptions(),
			}},
		},
	}
}
