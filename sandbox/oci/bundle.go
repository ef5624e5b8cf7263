package oci

import (
	"encoding/json"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"strings"

	"github.com/opencontainers/runtime-spec/specs-go"

	"gavel/sandbox"
	"gavel/sandbox/container"
	"gavel/sandbox/container/pid1"
	"gavel/sandbox/cpus"
)

// readonlyPaths lists the paths that are read-only in a container. The list is the same as Docker's.
var readonlyPaths = []string{"/proc/bus", "/proc/fs", "/proc/irq", "/proc/sys", "/proc/sysrq-trigger"}

// hostDirs lists the host directories that are mounted in a run's container.
type hostDirs struct {
	root string
	work string // the build directory
	cpus string // the files that show the CPUs
	tmp  string // the directory on disk for /tmp, or "" for a tmpfs
	etc  bool   // whether the root has an /etc with NameFiles
}

// spec returns the OCI configuration of a container for s. s.Limits must have its defaults filled in.
func (r *Runner) spec(run string, s sandbox.Spec, d hostDirs) *specs.Spec {
	v := s.Surroundings()
	return &specs.Spec{
		Version: "1.0.2", // nothing newer is used, and older runtimes accept this version, too
		Process: &specs.Process{
			User:            specs.User{UID: uint32(v.UID), GID: uint32(v.UID), AdditionalGids: []uint32{uint32(v.UID)}}, // the same as in Docker
			Args:            []string{pid1.Path},                                                                         // PID 1 receives the command on standard input
			Env:             []string{},
			Cwd:             "/",
			Capabilities:    &specs.LinuxCapabilities{},
			NoNewPrivileges: true,
		},
		Root:        &specs.Root{Path: d.root, Readonly: true},
		Hostname:    v.Hostname,
		Mounts:      r.mounts(s, d),
		Annotations: map[string]string{"gavel.owner": r.config.Owner, "gavel.run": run},
		Linux: &specs.Linux{
			Namespaces:    namespaces(s.Network),
			UIDMappings:   []specs.LinuxIDMapping{{ContainerID: 0, HostID: sandbox.IDBase, Size: sandbox.IDs}},
			GIDMappings:   []specs.LinuxIDMapping{{ContainerID: 0, HostID: sandbox.IDBase, Size: sandbox.IDs}},
			CgroupsPath:   "/" + r.cgroup(run),
			Resources:     r.resources(s),
			Seccomp:       r.filterFor(s),
			MaskedPaths:   sandbox.HiddenProc(),
			ReadonlyPaths: readonlyPaths,
		},
	}
}

// cgroup returns the path of a run's cgroup, relative to the mount of each hierarchy.
func (r *Runner) cgroup(run string) string { return path.Join(r.parent, r.name, run) }

// namespaces returns all kinds of namespaces except the time namespace. If the command uses the host's network, the
// network namespace is left out too.
func namespaces(network bool) []specs.LinuxNamespace {
	list := []specs.LinuxNamespace{
		{Type: specs.PIDNamespace}, {Type: specs.MountNamespace}, {Type: specs.IPCNamespace},
		{Type: specs.UTSNamespace}, {Type: specs.CgroupNamespace}, {Type: specs.UserNamespace},
	}
	if !network {
		list = append(list, specs.LinuxNamespace{Type: specs.NetworkNamespace})
	}
	return list
}

// filterFor returns the container's seccomp filter. If the command has a simulated clock, this is the wider filter that
// lets PID 1 trace the command.
func (r *Runner) filterFor(s sandbox.Spec) *specs.LinuxSeccomp {
	if s.Variation.Clock != nil {
		return r.tracing
	}
	return r.filter
}

func (r *Runner) resources(s sandbox.Spec) *specs.LinuxResources {
	l, pids := s.Limits, container.Pids(s)
	res := &specs.LinuxResources{
		Devices: []specs.LinuxDeviceCgroup{{Allow: false, Access: "rwm"}}, // the runtime itself allows /dev/null and similar devices
		Memory:  &specs.LinuxMemory{Limit: new(l.Memory())},
		Pids:    &specs.LinuxPids{Limit: &pids},
	}
	if r.swap {
		res.Memory.Swap = new(l.Memory()) // the sum of memory and swap, so there is no swap
	}
	if l.Quota() > 0 {
		period, quota := uint64(cpuPeriodMicros), l.Quota()*cpuPeriodMicros/1000
		res.CPU = &specs.LinuxCPU{Period: &period, Quota: &quota}
	}
	return res
}

// mounts returns the container's mounts. Later mounts cover earlier ones.
func (r *Runner) mounts(s sandbox.Spec, d hostDirs) []specs.Mount {
	bind := func(source, target string, options ...string) specs.Mount {
		return specs.Mount{Destination: target, Type: "bind", Source: source, Options: append([]string{"bind", "nosuid", "nodev"}, options...)}
	}
	tmpfs := func(target, options string) specs.Mount {
		return specs.Mount{Destination: target, Type: "tmpfs", Source: "tmpfs", Options: strings.Split("nosuid,nodev,"+options, ",")}
	}
	tmp := tmpfs("/tmp", fmt.Sprintf("mode=1777,size=%d", s.Limits.DiskBytes))
	if d.tmp != "" {
		tmp = bind(d.tmp, "/tmp", "rprivate")
	}
	mounts := []specs.Mount{
		{Destination: "/proc", Type: "proc", Source: "proc", Options: []string{"nosuid", "noexec", "nodev"}},
		{Destination: "/dev", Type: "tmpfs", Source: "tmpfs", Options: []string{"nosuid", "noexec", "strictatime", "mode=755", "size=65536k"}},
		{Destination: "/dev/pts", Type: "devpts", Source: "devpts", Options: []string{"nosuid", "noexec", "newinstance", "ptmxmode=0666", "mode=0620", "gid=5"}},
		{Destination: "/dev/mqueue", Type: "mqueue", Source: "mqueue", Options: []string{"nosuid", "noexec", "nodev"}},
		tmpfs("/dev/shm", fmt.Sprintf("mode=1777,size=%d", container.SharedMemoryBytes)),
		tmp,
		bind(d.work, s.Surroundings().WorkRoot, "rprivate"),
		// This replaces all of /sys, because the kernel's own shows the whole machine.
		bind(filepath.Join(d.cpus, cpus.SysDir), "/sys", "ro", "noexec", "rprivate"),
		bind(filepath.Join(d.cpus, cpus.InfoFile), "/proc/cpuinfo", "ro", "noexec", "rprivate"),
		bind(filepath.Join(d.cpus, cpus.StatFile), "/proc/stat", "ro", "noexec", "rprivate"),
	}
	if s.Network && d.etc { // with the machine's network, names are looked up in the same way as on the machine
		mounts = append(mounts, bind("/etc/resolv.conf", "/etc/resolv.conf", "ro", "noexec", "rprivate"))
	}
	return mounts
}

// mountPoints returns the directories on which the mounts of s are mounted, with their
// modes. runc gives the mounts the same modes.
func (r *Runner) mountPoints(s sandbox.Spec) map[string]os.FileMode {
	points := map[string]os.FileMode{
		"proc": 0o755, "dev": 0o755, "sys": 0o755, "tmp": os.ModeSticky | 0o777,
	}
	points[strings.TrimPrefix(s.Surroundings().WorkRoot, "/")] = 0o755
	return points
}

// writeBundle writes a container's configuration.
func writeBundle(dir string, spec *specs.Spec) error {
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("creating the OCI bundle: %w", err)
	}
	text, err := json.Marshal(spec)
	if err == nil {
		err = os.WriteFile(filepath.Join(dir, "config.json"), text, 0o600)
	}
	if err != nil {
		return fmt.Errorf("writing the OCI bundle: %w", err)
	}
	return nil
}
