package native

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sys/unix"

	"gavel/internal/base/protecteddirs"
	"gavel/sandbox"
	"gavel/sandbox/faketime"
	"gavel/sandbox/native/box"
)

// The sizes of a sandbox's own file systems that Limits do not set.
const (
	sharedMemoryBytes = 64 << 20 // of /dev/shm, the same as in container engines
	// These constants limit the number of files in each tmpfs: one for every four kilobytes, within the bounds minFiles and
	// maxFiles. Each file takes a kilobyte of kernel memory.
	bytesPerFile       = 4 << 10
	minFiles, maxFiles = 64 << 10, 1 << 20
)

// stillProc lists the /proc files of the first process whose counters grow as it works. Commands see a frozen copy of
// them.
var stillProc = []string{"stat", "status", "sched", "schedstat"}

// readOnly are the mount attributes of everything that belongs to the machine or an image.
const readOnly = unix.MOUNT_ATTR_RDONLY | unix.MOUNT_ATTR_NOSUID | unix.MOUNT_ATTR_NODEV

// hiddenProc are entries of /proc that show or control the whole machine, and that
// permissions alone do not hide. protectedProc are entries that a command may read but not
// write. Of /sys, commands here see only the CPUs.
var (
	hiddenProc    = append(sandbox.HiddenProc(), "/proc/sysrq-trigger")
	protectedProc = []string{"sys"}
)

// These are the mount points for the sources of other mounts. They are below workRoot in the new root, where each
// command's own tmpfs hides them.
const (
	workRoot  = "build"
	inputTree = workRoot + "/inputs"
	imageTree = workRoot + "/image"
	cpuTree   = workRoot + "/cpus"
	etcTree   = workRoot + "/etc" // the files of /etc that are made for one command
)

// planFor returns the plan from which a box builds the sandbox for s. It also returns the plan's room, which is the
// part that commands can share. s.Limits must have its defaults filled in. scratch is nil for a command that writes to
// memory.
func (r *Runner) planFor(s sandbox.Spec, imageDir string, inputs inputSetup, scratch *os.File) (*box.Plan, *room, error) {
	v := s.Surroundings()
	p := &box.Plan{
		Hostname: v.Hostname, Loopback: !s.Network, Epoch: s.FileEpoch(), Rooted: r.rooted(s),
		WorkRoot: v.WorkRoot, Dir: s.Dir(), Argv: s.Argv, Umask: v.Umask, User: -1, FixedAddresses: v.FixedAddresses,
		Standing: inputs.standing.Paths, Waits: s.Anew || inputs.copied || copiesWarm(s), Apart: s.Apart(), Idle: r.yieldsByPolicy(s), NoGroups: s.Profile.OneUser,
	}
	p.Kept = r.mayKeepBox(s) && !p.Idle
	for _, l := range sandbox.ResourceLimits() {
		p.Limits = append(p.Limits, box.Limit(l))
	}
	if c := v.Clock; c != nil {
		p.Clock, p.Time = true, faketime.Setting{StartSeconds: c.StartSeconds, StepSeconds: c.StepSeconds}
	} else if p.Rooted {
		p.User = v.UID // with a clock, the first process traces the command, and so must be the same user
	}
	if s.Root == sandbox.HostRoot {
		p.Env = r.goroot.environment(s)
	} else {
		p.Env = sandbox.Environment(s)
	}
	key := roomKey{imageDir: imageDir, goroot: r.goroot, hostname: v.Hostname, network: s.Network, epoch: p.Epoch, rooted: p.Rooted}
	var err error
	if key.image, err = identify(imageDir); err != nil {
		return nil, nil, err
	}
	if p.CPUs, key.cpus, err = r.cpusFor(s); err != nil {
		return nil, nil, err
	}
	in, known := r.rooms.Get(key)
	if !known || time.Since(in.made) >= keptFor {
		if p.Steps, err = r.roomSteps(s.Root, key); err != nil {
			return nil, nil, err
		}
		in = &room{steps: p.Steps, encoded: string(p.Room()), image: key.image, made: time.Now()}
		r.rooms.Add(key, in)
	}
	p.Steps, p.Own = in.steps, r.ownMounts(s, inputs, scratch)
	return p, in, nil
}

// roomSteps returns the steps that build the shared part of a sandbox (the room): the root file system and the system
// mounts.
func (r *Runner) roomSteps(root string, key roomKey) ([]box.Step, error) {
	steps := []box.Step{directory(workRoot)}
	if root == sandbox.HostRoot {
		steps = slices.Concat(steps, r.hostRoot(key.network), variedNames(key.hostname))
	} else {
		image, err := r.imageRoot(key.imageDir, key.hostname, key.network)
		if err != nil {
			return nil, fmt.Errorf("reading image %s: %w: %w", root, sandbox.ErrUnavailable, err)
		}
		steps = append(steps, image...)
	}
	dir, err := r.cpuDir(key.cpus)
	if err != nil {
		return nil, unavailable(fmt.Errorf("creating the /proc and /sys files for %d CPUs: %w", key.cpus, err))
	}
	return append(steps, systemMounts(dir, key.rooted)...), nil
}

func directory(target string) box.Step {
	return box.Step{Op: box.Directory, Target: target, Flags: 0o755}
}

// tree returns the step that mounts a host directory read-only. The build's user need not be able to reach the
// directory by its path.
func tree(source, target string) box.Step {
	return box.Step{Op: box.Tree, FD: -1, Source: source, Target: target, Flags: readOnly}
}

// hostRoot returns the steps that mount the machine's own programs and /etc.
func (r *Runner) hostRoot(network bool) []box.Step {
	var steps []box.Step
	for _, d := range protecteddirs.ToolDirs {
		if target, err := os.Readlink("/" + d); err == nil {
			steps = append(steps, box.Step{Op: box.Symlink, Source: target, Target: d})
		} else if info, err := os.Stat("/" + d); err == nil && info.IsDir() {
			steps = append(steps, directory(d), box.Step{Op: box.Bind, Source: "/" + d, Target: d, Flags: readOnly})
		}
	}
	steps = append(steps, directory("etc"), tree(r.etcDir(), "etc"))
	for _, d := range protecteddirs.EtcBound {
		if info, err := os.Lstat(filepath.Join(r.etcDir(), d)); err == nil && info.IsDir() {
			steps = append(steps, box.Step{Op: box.Bind, Source: "/etc/" + d, Target: "etc/" + d, Flags: readOnly})
		}
	}
	if network {
		steps = append(steps, tree(filepath.Join(r.dir, resolvConf), "etc/"+resolvConf))
	}
	if r.goroot.inside == shownGoroot {
		inside := strings.TrimPrefix(shownGoroot, "/")
		steps = append(steps, directory(inside), tree(r.goroot.outside, inside))
	}
	return steps
}

// imageRoot returns the steps that mount an unpacked image. Each top-level entry is mounted separately, so that missing
// mount points can be created next to them.
func (r *Runner) imageRoot(dir, hostname string, network bool) ([]box.Step, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	steps := []box.Step{directory(imageTree), tree(dir, imageTree)}
	for _, e := range entries {
		name := e.Name()
		switch name {
		case "proc", "sys", "dev", "tmp", workRoot:
			continue
		}
		part := box.Step{Op: box.Bind, Source: imageTree + "/" + name, Target: name, Flags: readOnly}
		switch {
		case e.Type()&os.ModeSymlink != 0:
			target, err := os.Readlink(filepath.Join(dir, name))
			if err != nil {
				return nil, err
			}
			steps = append(steps, box.Step{Op: box.Symlink, Source: target, Target: name})
		case e.IsDir():
			steps = append(steps, directory(name), part)
		case e.Type().IsRegular():
			steps = append(steps, box.Step{Op: box.File, Target: name}, part)
		}
	}
	names, err := r.imageNames(dir, hostname, network)
	return append(steps, names...), err
}

// systemMounts returns the steps for the parts that every sandbox has, whatever its root: devices, /proc and the CPU
// files.
func systemMounts(cpuDir string, rooted bool) []box.Step {
	var steps []box.Step
	if rooted {
		// Containers have such a /dev, too. Without a user root inside, it would belong to
		// the command, which could then write to it.
		steps = append(steps, directory("dev"), box.Step{Op: box.Tmpfs, Target: "dev", Options: "mode=0755,size=64k,nr_inodes=64" + ownerOptions(rooted, 0)})
	}
	steps = append(steps, directory("dev/shm"), directory("dev/pts"), directory("dev/mqueue"), directory("proc"), directory("tmp"))
	for _, d := range []string{"null", "zero", "full", "random", "urandom", "tty"} {
		steps = append(steps, box.Step{Op: box.File, Target: "dev/" + d},
			box.Step{Op: box.Bind, Source: "/dev/" + d, Target: "dev/" + d, Flags: unix.MOUNT_ATTR_NOSUID | unix.MOUNT_ATTR_NOEXEC})
	}
	for _, l := range [][2]string{{"fd", "/proc/self/fd"}, {"stdin", "/proc/self/fd/0"}, {"stdout", "/proc/self/fd/1"}, {"stderr", "/proc/self/fd/2"}, {"ptmx", "pts/ptmx"}} {
		steps = append(steps, box.Step{Op: box.Symlink, Source: l[1], Target: "dev/" + l[0]})
	}
	terminals := "newinstance,ptmxmode=0666,mode=0620"
	if rooted {
		terminals += ",gid=5" // 5 is the id of the group tty everywhere, and container engines use it, too
	}
	steps = append(steps,
		box.Step{Op: box.Terminals, Target: "dev/pts", Options: terminals},
		box.Step{Op: box.Queues, Target: "dev/mqueue"},
		box.Step{Op: box.Proc, Target: "proc"},
	)
	steps = append(steps, cpuSteps(cpuDir)...)
	for _, p := range hiddenProc {
		steps = append(steps, box.Step{Op: box.Mask, Target: strings.TrimPrefix(p, "/")})
	}
	for _, p := range protectedProc {
		steps = append(steps, box.Step{Op: box.Protect, Target: "proc/" + p})
	}
	// How long the first process has worked would tell what ran in a kept box before.
	for _, p := range stillProc {
		steps = append(steps, box.Step{Op: box.Still, Target: "proc/1/" + p, Options: workRoot})
	}
	steps = append(steps, box.Step{Op: box.Mask, Target: "proc/1/task"})
	return steps
}

// ownMounts returns the steps for the mounts that belong to one command: its inputs, and its writable file systems in
// memory or on disk.
func (r *Runner) ownMounts(s sandbox.Spec, in inputSetup, scratch *os.File) []box.Step {
	v, rooted := s.Surroundings(), r.rooted(s)
	inputs := box.Step{Op: box.Overlay, Source: inputTree, Target: strings.TrimPrefix(v.WorkRoot, "/"), Options: workRoot}
	if in.copied {
		inputs.Op = box.Copy
		if v.ReverseOrder {
			inputs.Flags = box.Reversed
		}
	}
	written := []box.Step{
		r.tmpTmpfs("1777"+ownerOptions(rooted, 0), s),
		r.workTmpfs("0755"+ownerOptions(rooted, v.UID), in, s.Limits),
	}
	if scratch != nil {
		written = onDisk(scratch)
	}
	return slices.Concat([]box.Step{r.tmpfs("dev/shm", "1777"+ownerOptions(rooted, 0), sharedMemoryBytes, s.Limits)}, written,
		warmSteps(s.Warm), []box.Step{directory(inputTree), tree(s.InputDir, inputTree), inputs})
}

func (r *Runner) tmpfs(target, mode string, size int64, l sandbox.Limits) box.Step {
	return tmpfsOf(target, mode, size, r.filesIn(size, l))
}

// tmpTmpfs returns the step that mounts the tmpfs at /tmp. Its size covers a copy of the warm directories in addition
// to what the command may write.
func (r *Runner) tmpTmpfs(mode string, s sandbox.Spec) box.Step {
	size := s.Limits.DiskBytes
	files := r.filesIn(size, s.Limits)
	if copiesWarm(s) {
		size += s.Warm.Bytes
		files += s.Warm.Entries
	}
	return tmpfsOf("tmp", mode, size, files)
}

// workTmpfs returns the step that mounts the tmpfs at workRoot. Its size covers the inputs in addition to what the
// command may write.
func (r *Runner) workTmpfs(mode string, in inputSetup, l sandbox.Limits) box.Step {
	size := l.DiskBytes + in.standing.Bytes
	files := r.filesIn(size, l)
	if in.copied {
		size, files = l.DiskBytes+in.size.Bytes, files+in.size.Entries
	}
	return tmpfsOf(workRoot, mode, size, files)
}

// filesIn returns how many files a command may make in a tmpfs of this size.
func (r *Runner) filesIn(size int64, l sandbox.Limits) int64 {
	files := min(max(size/bytesPerFile, minFiles), maxFiles)
	if r.cgroups == nil { // memory is polled here, and files take memory besides their content, so their number is limited by the memory limit
		files = min(files, l.MemoryBytes/box.FileBytes)
	}
	return files
}

func tmpfsOf(target, mode string, size, files int64) box.Step {
	return box.Step{Op: box.Tmpfs, Target: target, Options: fmt.Sprintf("mode=%s,size=%d,nr_inodes=%d", mode, size, files)}
}

// openTrees opens the plan's host directories as root, because the build's user may not be able to reach them by path.
// It stores the descriptors' indexes in the steps. If the worker is not root, the build has the worker's own user, and
// nothing is opened.
func (r *Runner) openTrees(p *box.Plan) ([]int, error) {
	if !r.ranged {
		return nil, nil
	}
	p.Steps, p.Own = slices.Clone(p.Steps), slices.Clone(p.Own) // other commands have the same room, and a next attempt the same plan
	var fds []int
	for _, steps := range [][]box.Step{p.Steps, p.Own} {
		for i := range steps {
			s := &steps[i]
			if s.Op != box.Tree {
				continue
			}
			fd, err := openTree(s)
			if err != nil {
				closeAll(fds)
				return nil, fmt.Errorf("opening %s: %w: %w", s.Source, sandbox.ErrUnavailable, err)
			}
			s.FD = int32(len(fds))
			fds = append(fds, fd)
		}
	}
	return fds, nil
}

func openTree(s *box.Step) (int, error) {
	if s.Source == "" {
		return unix.FcntlInt(uintptr(s.FD), unix.F_DUPFD_CLOEXEC, 0)
	}
	return unix.OpenTree(unix.AT_FDCWD, s.Source, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_RECURSIVE)
}

func closeAll(fds []int) {
	for _, fd := range fds {
		unix.Close(fd)
	}
}
