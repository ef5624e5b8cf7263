package box

import (
	"slices"

	"golang.org/x/sys/unix"

	"gavel/sandbox/treecopy"
)

// showInputs mounts the writable input tree at s.Target. The tmpfs at s.Options becomes an overlay's upper layer, or
// receives a copy of the inputs. The tmpfs and the mount sources in it stay mounted, but are hidden by the result.
// Unmounting them would take a millisecond, because the kernel would wait for other readers.
func (s Step) showInputs(p *Plan) error {
	below := s.Options
	upper := below + "/upper"
	if err := p.asUser(func() error { return s.makeUpper(upper, p) }); err != nil {
		return err
	}
	if s.Target == below {
		return s.mountInputs(upper, below)
	}
	return s.mountNested(p, upper)
}

// makeUpper creates the directory `upper`, to which the command writes. If the step's Op is Copy, it copies the input
// tree there. Otherwise it copies only p.Standing, the declared outputs that already exist among the inputs.
func (s Step) makeUpper(upper string, p *Plan) error {
	if err := unix.Mkdir(upper, 0o755); err != nil {
		return err
	}
	if s.Op == Copy {
		if err := s.copyInputs(upper, p.Standing); err != nil {
			return err
		}
	} else if err := s.copyStanding(upper, p.Standing); err != nil {
		return err
	}
	when := []unix.Timespec{{Sec: p.Epoch}, {Sec: p.Epoch}}
	return unix.UtimesNanoAt(unix.AT_FDCWD, upper, when, 0)
}

func (s Step) mountInputs(upper, at string) error {
	if s.Op == Copy {
		return unix.Mount(upper, at, "", unix.MS_BIND, "")
	}
	work := s.Options + "/work"
	if err := unix.Mkdir(work, 0o755); err != nil {
		return err
	}
	options := "userxattr,lowerdir=" + s.Source + ",upperdir=" + upper + ",workdir=" + work
	return unix.Mount("overlay", at, "overlay", unix.MS_NOSUID|unix.MS_NODEV, options)
}

// mountNested mounts the inputs at s.Target, if that is deeper than the usual /build, as in /build/v3/tree. It first
// covers the writable tmpfs at /build with a second, read-only one. So the directories above s.Target are read-only,
// like the root.
func (s Step) mountNested(p *Plan, upper string) error {
	made := s.Options + "/shown"
	if err := unix.Mkdir(made, 0o755); err != nil {
		return err
	}
	if err := s.mountInputs(upper, made); err != nil {
		return err
	}
	tree, err := unix.OpenTree(unix.AT_FDCWD, made, unix.OPEN_TREE_CLONE|unix.OPEN_TREE_CLOEXEC)
	if err != nil {
		return err
	}
	defer unix.Close(tree)
	if err := unix.Mount("tmpfs", s.Options, "tmpfs", unix.MS_NOSUID|unix.MS_NODEV, "mode=0755,size=4k,nr_inodes=256"+p.rootOwnerOptions()); err != nil {
		return err
	}
	if err := p.makeDirectory(s.Target, 0o755); err != nil {
		return err
	}
	if err := unix.MoveMount(tree, "", unix.AT_FDCWD, s.Target, unix.MOVE_MOUNT_F_EMPTY_PATH); err != nil {
		return err
	}
	return unix.MountSetattr(unix.AT_FDCWD, s.Options, 0, &unix.MountAttr{Attr_set: unix.MOUNT_ATTR_RDONLY})
}

// copyInputs copies the input tree s.Source to `upper`, an empty directory in a tmpfs. Most files are created empty,
// and the runner writes their content later. Only the files at or below the paths in `standing` get their content here.
//
// A copy replaces the usual overlay before Linux 6.6, whose tmpfs cannot store an overlay's attributes. A copy is also
// needed if the command's user or the order of directory entries is varied.
func (s Step) copyInputs(upper string, standing []string) error {
	newestFirst, err := listsNewestFirst(s.Options + "/order")
	if err != nil {
		return err
	}
	// Copies keep the order of their source, unless it is to be reversed.
	return treecopy.Hollow(s.Source, upper, newestFirst != (s.Flags&Reversed != 0), standing)
}

// copyStanding copies files and directories from the input tree s.Source to upper, the writable layer of an overlay.
// The copies hide the originals. The paths are those of the declared outputs that already exist among the inputs.
func (s Step) copyStanding(upper string, paths []string) error {
	if len(paths) == 0 {
		return nil
	}
	newestFirst, err := listsNewestFirst(s.Options + "/order")
	if err != nil {
		return err
	}
	var above []string
	for _, p := range paths {
		for i := range len(p) {
			if p[i] != '/' {
				continue
			}
			if err := unix.Mkdir(upper+"/"+p[:i], 0o755); err == nil {
				above = append(above, p[:i])
			} else if err != unix.EEXIST {
				return err
			}
		}
		if err := treecopy.Entry(s.Source+"/"+p, upper+"/"+p, newestFirst); err != nil {
			return err
		}
		var st unix.Stat_t
		if err := unix.Lstat(upper+"/"+p, &st); err != nil {
			return err
		}
		if st.Mode&unix.S_IFMT == unix.S_IFDIR {
			if err := unix.Setxattr(upper+"/"+p, "user.overlay.opaque", []byte("y"), 0); err != nil {
				return err
			}
		}
	}
	for _, dir := range slices.Backward(above) {
		var st unix.Stat_t
		if err := unix.Lstat(s.Source+"/"+dir, &st); err != nil {
			return err
		}
		if err := treecopy.Attributes(upper+"/"+dir, st); err != nil {
			return err
		}
	}
	return nil
}

// listsNewestFirst finds out in which order the kernel lists the entries of a directory, by
// making some in dir. Kernels differ, and none documents the order for a tmpfs.
func listsNewestFirst(dir string) (bool, error) {
	if err := unix.Mkdir(dir, 0o755); err != nil {
		return false, err
	}
	oldest := []string{"a", "c", "b", "d"} // not sorted by name
	for _, name := range oldest {
		if err := unix.Mkdir(dir+"/"+name, 0o755); err != nil {
			return false, err
		}
	}
	listed, err := treecopy.List(dir)
	if err != nil {
		return false, err
	}
	if slices.Equal(listed, oldest) {
		return false, nil
	}
	slices.Reverse(listed)
	if slices.Equal(listed, oldest) {
		return true, nil
	}
	return false, unix.EOPNOTSUPP
}
