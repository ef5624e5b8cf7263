package container

import (
	"bytes"
	"fmt"
	"os"

	"golang.org/x/sys/unix"
)

// ShownIn returns an error unless the process pid sees the build directory that Fill mounted. target is the path at
// which the process must see it.
func (s Scratch) ShownIn(pid int, target string) error {
	var filled unix.Stat_t
	if err := unix.Stat(s.path(slotDir), &filled); err != nil {
		return fmt.Errorf("checking the build directory: %w", err)
	}
	table, err := os.ReadFile(fmt.Sprintf("/proc/%d/mountinfo", pid))
	if err != nil {
		return fmt.Errorf("reading the mounts of a container: %w", err)
	}
	want := fmt.Sprintf("%d:%d", unix.Major(filled.Dev), unix.Minor(filled.Dev))
	if got := topDevice(table, target); got != want {
		return fmt.Errorf("the container sees device %q at %s, not the build directory's device %s; the container runtime does not propagate mounts", got, target, want)
	}
	return nil
}

// topDevice returns the device, as "major:minor", of the last file system that a mount
// table (proc_pid_mountinfo(5)) lists at target. target must have no characters that the
// table escapes.
func topDevice(table []byte, target string) string {
	device := ""
	for line := range bytes.Lines(table) {
		if f := bytes.Fields(line); len(f) > 4 && string(f[4]) == target {
			device = string(f[2])
		}
	}
	return device
}
