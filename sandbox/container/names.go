package container

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"golang.org/x/sys/unix"
)

// namesDir is the directory on a run's tmpfs with the NameFiles.
const namesDir = "names"

// namesBytes is the tmpfs space that the NameFiles take: one page for each file that is not empty.
const namesBytes = 2 * 4096

// NameFiles lists the host name and resolver files in /etc, which are the same for every image and machine. resolv.conf
// is empty, because without a network there is no name server.
var NameFiles = []string{"hosts", "hostname", "resolv.conf"}

// writeNames writes NameFiles with the same content as in the native sandbox.
func (s Scratch) writeNames(t Tree) error {
	content := map[string]string{
		"hosts":       "127.0.0.1 localhost " + t.Hostname + "\n::1 localhost ip6-localhost ip6-loopback\n",
		"hostname":    t.Hostname + "\n",
		"resolv.conf": "",
	}
	dir, when := s.path(namesDir), time.Unix(t.Epoch, 0)
	if err := errors.Join(os.Mkdir(dir, 0o755), os.Chmod(dir, 0o755)); err != nil {
		return fmt.Errorf("writing the container's host name and resolver files: %w", err)
	}
	for _, name := range NameFiles {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(content[name]), 0o644); err != nil {
			return fmt.Errorf("writing the container's host name and resolver files: %w", err)
		}
		if err := errors.Join(os.Chmod(path, 0o644), os.Chown(path, t.Root, t.Root), os.Chtimes(path, when, when)); err != nil {
			return fmt.Errorf("writing the container's host name and resolver files: %w", err)
		}
	}
	return nil
}

// overlayNames puts NameFiles into an overlay layer above the image's /etc. The layer's /etc gets the attributes of the
// image's /etc.
func (s Scratch) overlayNames(t Tree, image string) error {
	etc := s.path("points/etc")
	if err := os.Mkdir(etc, 0o755); err != nil {
		return fmt.Errorf("adding the container's host name and resolver files to /etc: %w", err)
	}
	var st unix.Stat_t
	switch err := unix.Lstat(filepath.Join(image, "etc"), &st); {
	case errors.Is(err, unix.ENOENT):
		st = unix.Stat_t{Mode: unix.S_IFDIR | 0o755, Uid: uint32(t.Root), Gid: uint32(t.Root), Mtim: unix.Timespec{Sec: t.Epoch}}
	case err != nil:
		return fmt.Errorf("adding the container's host name and resolver files to /etc: %w", err)
	case st.Mode&unix.S_IFMT != unix.S_IFDIR:
		return os.Remove(etc)
	}
	for _, name := range NameFiles {
		if err := os.Rename(s.Name(name), filepath.Join(etc, name)); err != nil {
			return fmt.Errorf("adding the container's host name and resolver files to /etc: %w", err)
		}
	}
	times := []unix.Timespec{st.Mtim, st.Mtim}
	err := errors.Join(os.Chown(etc, int(st.Uid), int(st.Gid)), unix.Chmod(etc, st.Mode&0o7777), unix.UtimesNanoAt(unix.AT_FDCWD, etc, times, 0))
	if err != nil {
		return fmt.Errorf("adding the container's host name and resolver files to /etc: %w", err)
	}
	return nil
}

// Name returns the path of one of NameFiles.
func (s Scratch) Name(file string) string { return filepath.Join(s.path(namesDir), file) }
