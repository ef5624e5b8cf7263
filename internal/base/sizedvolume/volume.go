//go:build linux

// Package sizedvolume creates fixed-size file systems in files, so that a command can write to a disk but cannot fill it. It
// needs root, loop devices and mkfs.ext4. Its mounts are detached, so a file system is unmounted when its last user
// ends, even if this process is killed. Only the kernel writes these files, so the kernel never parses an image that a
// command has forged.
package sizedvolume

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"golang.org/x/sys/unix"
)

const (
	// spareBytes is the disk space that volumes leave free for the worker and the machine.
	spareBytes = 2 << 30
	// loopTries limits the attempts to get a free loop device, which another process may take first.
	loopTries = 100
)

// sizeFor returns the size of a file system that can store the given bytes of files. It includes overhead: inodes alone
// need 1/32 of the size.
func sizeFor(bytes int64) int64 { return (bytes + bytes/16 + 8<<20) &^ (1<<20 - 1) }

// Room returns an error unless the disk of dir has enough free space for a volume that stores the given bytes.
func Room(dir string, bytes int64) error {
	var fs unix.Statfs_t
	if err := unix.Statfs(dir, &fs); err != nil {
		return fmt.Errorf("checking the disk: %w", err)
	}
	if free := int64(fs.Bavail) * int64(fs.Bsize); free < sizeFor(bytes)+spareBytes {
		return fmt.Errorf("its disk has only %d MiB free, but %d MiB are needed", free>>20, (sizeFor(bytes)+spareBytes)>>20)
	}
	return nil
}

// Format turns the empty file f into a sparse ext4 file system that can store the given bytes of files. Its directories
// list their entries in creation order, not by a random hash. It has no journal, so it is lost if the machine stops.
func Format(ctx context.Context, f *os.File, bytes int64) error {
	if err := f.Truncate(sizeFor(bytes)); err != nil {
		return fmt.Errorf("sizing a volume: %w", err)
	}
	program, err := exec.LookPath("mkfs.ext4")
	if err != nil {
		program = "/sbin/mkfs.ext4" // not every PATH has it
	}
	mkfs := exec.CommandContext(ctx, program, "-q", "-F", "-b", "4096", "-i", "8192", "-I", "256", "-m", "0",
		"-O", "^has_journal,^dir_index,^resize_inode,sparse_super2", "-E", "nodiscard,lazy_itable_init=1,num_backup_sb=0", "/proc/self/fd/3")
	mkfs.ExtraFiles = []*os.File{f}
	if out, err := mkfs.CombinedOutput(); err != nil {
		return fmt.Errorf("running mkfs.ext4 (from e2fsprogs): %w", errors.Join(err, printed(out)))
	}
	return nil
}

func printed(out []byte) error {
	if len(out) == 0 {
		return nil
	}
	return errors.New(strings.TrimSpace(string(out)))
}

// Mount mounts the file system in f as a detached mount, and returns its descriptor. The kernel keeps f open, with its
// locks, until the last user of the mount is gone. options are mount flags of ext4.
func Mount(f *os.File, options ...string) (*os.File, error) {
	device, err := attach(f)
	if err != nil {
		return nil, fmt.Errorf("allocating a loop device: %w", err)
	}
	defer device.Close()
	fs, err := unix.Fsopen("ext4", unix.FSOPEN_CLOEXEC)
	if err != nil {
		return nil, fmt.Errorf("mounting a volume: %w", err)
	}
	defer unix.Close(fs)
	err = unix.FsconfigSetString(fs, "source", device.Name())
	for _, o := range append(options, "noinit_itable") {
		err = errors.Join(err, unix.FsconfigSetFlag(fs, o))
	}
	if err == nil {
		err = unix.FsconfigCreate(fs)
	}
	mount := -1
	if err == nil {
		mount, err = unix.Fsmount(fs, unix.FSMOUNT_CLOEXEC, unix.MOUNT_ATTR_NOSUID|unix.MOUNT_ATTR_NODEV)
	}
	if err != nil {
		return nil, fmt.Errorf("mounting a volume: %w", err)
	}
	return os.NewFile(uintptr(mount), "volume"), nil
}

// attach returns a loop device for a file. The device is free again when nobody has it open or mounted.
func attach(f *os.File) (*os.File, error) {
	control, err := os.OpenFile("/dev/loop-control", os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer control.Close()
	config := unix.LoopConfig{Fd: uint32(f.Fd()), Size: 4096, Info: unix.LoopInfo64{Flags: unix.LO_FLAGS_AUTOCLEAR}}
	for range loopTries {
		n, err := unix.IoctlRetInt(int(control.Fd()), unix.LOOP_CTL_GET_FREE)
		if err != nil {
			return nil, err
		}
		device, err := os.OpenFile(fmt.Sprintf("/dev/loop%d", n), os.O_RDWR, 0)
		if errors.Is(err, unix.ENXIO) { // it is being freed
			continue
		}
		if err != nil {
			return nil, err
		}
		if err = unix.IoctlLoopConfigure(int(device.Fd()), &config); err == nil {
			return device, nil
		}
		device.Close()
		if !errors.Is(err, unix.EBUSY) {
			return nil, err
		}
	}
	return nil, unix.EBUSY
}

// Path returns the name by which this process reaches the root of a mount.
func Path(mount *os.File) string { return fmt.Sprintf("/proc/self/fd/%d/.", mount.Fd()) }

// Tmp is the directory in a Scratch file system that serves as a command's /tmp.
const Tmp = "tmp"

// Scratch creates and mounts a temporary file system that can store the given bytes. Its space is preallocated in an
// unnamed file in dir.
//
// The new file system has one directory, named by the constant Tmp. The argument `root` is the numeric id of both the
// user and the group that own this directory.
func Scratch(ctx context.Context, dir string, bytes int64, root int) (*os.File, error) {
	if err := Room(dir, bytes); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(dir, os.O_RDWR|unix.O_TMPFILE, 0o600)
	if err != nil {
		return nil, fmt.Errorf("creating the volume file: %w", errors.Unwrap(err))
	}
	defer f.Close()
	if err := Format(ctx, f, bytes); err != nil {
		return nil, err
	}
	if err := unix.Fallocate(int(f.Fd()), 0, 0, sizeFor(bytes)); err != nil && !errors.Is(err, unix.EOPNOTSUPP) {
		return nil, fmt.Errorf("reserving space for a volume: %w", err)
	}
	mount, err := Mount(f, "nobarrier") // nothing here has to survive the machine
	if err != nil {
		return nil, err
	}
	tmp := Path(mount) + "/" + Tmp
	if err := errors.Join(os.Mkdir(tmp, 0o700), os.Chown(tmp, root, root), os.Chmod(tmp, os.ModeSticky|0o777)); err != nil {
		return nil, errors.Join(fmt.Errorf("preparing a volume: %w", err), mount.Close())
	}
	return mount, nil
}
