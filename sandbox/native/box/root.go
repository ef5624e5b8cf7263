package box

import (
	"errors"
	"os"
	"path/filepath"
	"strings"

	"golang.org/x/sys/unix"

	"gavel/sandbox/treecopy"
)

// newRoot is the directory in which the new root is built, in this process's own mount namespace. Any host directories
// below it that the plan mounts are opened beforehand.
const newRoot = "/tmp"

// buildRoot executes the plan's shared Steps, and makes the result the root directory.
func buildRoot(p *Plan) error {
	// Mounts must not spread from here to the machine, or from the machine to here.
	if err := unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""); err != nil {
		return &setupError{"detaching from the machine's mounts", err}
	}
	if err := p.openTrees(); err != nil {
		return err
	}
	if err := unix.Mount("tmpfs", newRoot, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=0755,size=4m,nr_inodes=4096"+p.rootOwnerOptions()); err != nil {
		return &setupError{"mounting the new root", err}
	}
	if err := unix.Chdir(newRoot); err != nil {
		return &setupError{"entering the new root", err}
	}
	if err := p.applySteps(p.Steps); err != nil {
		return err
	}
	return pivot()
}

// applySteps executes file system steps. The current directory must be the root of the sandbox.
func (p *Plan) applySteps(steps []Step) error {
	unix.Umask(0)
	for _, s := range steps {
		if err := s.take(p); err != nil {
			return &setupError{s.String(), err}
		}
	}
	return nil
}

// String describes the step for the operator.
func (s Step) String() string {
	verb := map[Op]string{Directory: "making directory", File: "making file", Content: "writing", Symlink: "making symlink", Tmpfs: "mounting a tmpfs on",
		Bind: "showing", Tree: "showing", Overlay: "mounting the overlay on", Copy: "copying the inputs to", Proc: "mounting /proc on", Mask: "hiding", Protect: "protecting",
		Terminals: "mounting terminals on", Queues: "mounting message queues on", Alike: "setting the attributes of", Layers: "mounting the layers of", Still: "copying", Home: "making directory"}[s.Op]
	if s.Op == Bind || s.Op == Tree {
		return verb + " " + s.Source + " as /" + s.Target
	}
	return verb + " /" + s.Target
}

// openTrees opens the source directories of the Tree steps for which the runner sent no descriptor. Call it while the
// host's files are still reachable.
func (p *Plan) openTrees() error {
	for _, steps := range [][]Step{p.Steps, p.Own} {
		for i := range steps {
			s := &steps[i]
			if s.Op != Tree || s.FD >= 0 {
				continue
			}
			fd, err := unix.OpenTree(unix.AT_FDCWD, s.Source, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC|unix.AT_RECURSIVE)
			if err != nil {
				return &setupError{s.String(), err}
			}
			s.FD = int32(len(p.trees))
			p.trees = append(p.trees, fd)
		}
	}
	return nil
}

func (s Step) take(p *Plan) error {
	switch s.Op {
	case Directory:
		return p.makeDirectory(s.Target, uint32(s.Flags))
	case Home:
		return p.asUser(func() error { return os.MkdirAll(s.Target, 0o755) })
	case File:
		fd, err := unix.Open(s.Target, unix.O_CREAT|unix.O_EXCL|unix.O_CLOEXEC|unix.O_WRONLY, 0o644)
		if err != nil {
			return err
		}
		return unix.Close(fd)
	case Content:
		if err := os.WriteFile(s.Target, []byte(s.Options), 0o644); err != nil {
			return err
		}
		when := []unix.Timespec{{Sec: p.Epoch}, {Sec: p.Epoch}}
		if err := unix.UtimesNanoAt(unix.AT_FDCWD, s.Target, when, 0); err != nil {
			return err
		}
		return p.giveToRoot(s.Target)
	case Symlink:
		if err := unix.Symlink(s.Source, s.Target); err != nil {
			return err
		}
		return p.giveToRoot(s.Target)
	case Tmpfs:
		return unix.Mount("tmpfs", s.Target, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, s.Options)
	case Bind:
		if err := unix.Mount(s.Source, s.Target, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
			return err
		}
		return setAttributes(s.Target, s.Flags)
	case Tree:
		if s.FD < 0 || int(s.FD) >= len(p.trees) {
			return unix.EBADF
		}
		tree := p.trees[s.FD]
		defer unix.Close(tree)
		if err := unix.MoveMount(tree, "", unix.AT_FDCWD, s.Target, unix.MOVE_MOUNT_F_EMPTY_PATH); err != nil {
			return err
		}
		return setAttributes(s.Target, s.Flags)
	case Overlay, Copy:
		return s.showInputs(p)
	case Proc:
		if err := unix.Mount("proc", s.Target, "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""); err != nil {
			return err
		}
		numbers.open(s.Target)
		ownThreads.open(s.Target)
		return nil
	case Mask, Protect:
		return s.cover()
	case Terminals:
		return unlessUnknown(unix.Mount("devpts", s.Target, "devpts", unix.MS_NOSUID|unix.MS_NOEXEC, s.Options))
	case Queues:
		return unlessUnknown(unix.Mount("mqueue", s.Target, "mqueue", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC, ""))
	case Still:
		return s.freezeFile(p)
	case Alike:
		return s.copyAttributes()
	case Layers:
		return unix.Mount("overlay", s.Target, "overlay", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_RDONLY, "userxattr,lowerdir="+s.Options+":"+s.Source)
	}
	return unix.EINVAL
}

// unlessUnknown returns nil if the error means that the kernel was built without a file system, and otherwise returns
// the error.
func unlessUnknown(err error) error {
	if err == unix.ENODEV {
		return nil
	}
	return err
}

func (s Step) copyAttributes() error {
	var st, own unix.Stat_t
	if err := unix.Stat(s.Source, &st); err != nil {
		return err
	}
	if err := unix.Stat(s.Target, &own); err != nil {
		return err
	}
	if err := treecopy.Attributes(s.Target, st); err != nil {
		return err
	}
	if st.Uid == own.Uid && st.Gid == own.Gid {
		return nil
	}
	return unix.Chown(s.Target, int(st.Uid), int(st.Gid))
}

// makeDirectory makes a directory and its missing parents. They belong to root.
func (p *Plan) makeDirectory(path string, mode uint32) error {
	err := unix.Mkdir(path, mode)
	if err == unix.ENOENT {
		if err = p.makeDirectory(filepath.Dir(path), 0o755); err == nil {
			err = unix.Mkdir(path, mode)
		}
	}
	if err == unix.EEXIST {
		return nil
	}
	if err != nil {
		return err
	}
	return p.giveToRoot(path)
}

// giveToRoot makes root the owner of a new file, if the sandbox has a root. The files are
// not made as root directly, because after a change of users the kernel no longer kills a
// process when its parent dies.
func (p *Plan) giveToRoot(path string) error {
	if !p.Rooted {
		return nil
	}
	return unix.Lchown(path, 0, 0)
}

// rootOwnerOptions returns the mount options that make root the owner of a tmpfs. It returns "" if the sandbox has no root
// user.
func (p *Plan) rootOwnerOptions() string {
	if !p.Rooted {
		return ""
	}
	return ",uid=0,gid=0"
}

func setAttributes(target string, flags uint64) error {
	// A tree that the runner opened still gets the machine's later mounts, so its
	// propagation is switched off.
	return unix.MountSetattr(unix.AT_FDCWD, target, unix.AT_RECURSIVE, &unix.MountAttr{Attr_set: flags, Propagation: unix.MS_PRIVATE})
}

// cover executes a Mask or Protect step. Mask hides a file behind /dev/null, and a directory behind an empty one.
// Protect makes the target read-only. A target that does not exist on this kernel is skipped.
func (s Step) cover() error {
	var st unix.Stat_t
	err := unix.Lstat(s.Target, &st)
	if err == unix.ENOENT {
		return nil
	}
	if err != nil {
		return err
	}
	if s.Op == Protect {
		if err := unix.Mount(s.Target, s.Target, "", unix.MS_BIND|unix.MS_REC, ""); err != nil {
			return err
		}
		return setAttributes(s.Target, unix.MOUNT_ATTR_RDONLY)
	}
	if st.Mode&unix.S_IFMT == unix.S_IFDIR {
		return unix.Mount("tmpfs", s.Target, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_RDONLY, "mode=0555,size=4k")
	}
	return unix.Mount("dev/null", s.Target, "", unix.MS_BIND, "")
}

// freezeFile mounts a read-only snapshot of a file over the file. The snapshot is stored in a directory that each command's
// own mounts hide.
func (s Step) freezeFile(p *Plan) error {
	text, err := os.ReadFile(s.Target)
	if errors.Is(err, os.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	copied := s.Options + "/" + strings.ReplaceAll(s.Target, "/", "-")
	if err := os.WriteFile(copied, text, 0o444); err != nil {
		return err
	}
	if err := p.giveToRoot(copied); err != nil {
		return err
	}
	if err := unix.Mount(copied, s.Target, "", unix.MS_BIND, ""); err != nil {
		return err
	}
	return setAttributes(s.Target, unix.MOUNT_ATTR_RDONLY)
}

// pivot makes the current directory the root, read-only, and unmounts the old root.
func pivot() error {
	if err := unix.PivotRoot(".", "."); err != nil {
		return &setupError{"changing the root", err}
	}
	// The old root is now mounted over the new one.
	if err := unix.Unmount(".", unix.MNT_DETACH); err != nil {
		return &setupError{"unmounting the old root", err}
	}
	if err := unix.Chdir("/"); err != nil {
		return &setupError{"entering the root", err}
	}
	if err := unix.MountSetattr(unix.AT_FDCWD, "/", 0, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY}); err != nil {
		return &setupError{"protecting the root", err}
	}
	return nil
}
