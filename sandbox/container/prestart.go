package container

import (
	"errors"
	"fmt"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// A container can be started before its input tree is known. Its build directory is then a
// bind mount of the slot, an empty directory that receives mounts (MS_SLAVE). When Fill
// mounts the overlay on the slot, the overlay appears in the container, too, if runtime and
// kernel pass mounts on. ShownIn checks that.

// MakeAhead is like Make, for a container that starts before its inputs are known. It does not read t.InputDir. Call
// Fill later to add the inputs.
func (s Scratch) MakeAhead(t Tree) error {
	t.Copied = false
	if err := s.mount(t); err != nil {
		return err
	}
	if err := errors.Join(
		unix.Mount("", s.Dir, "", unix.MS_SHARED, ""), // so that the container's mount can be a slave of it
		os.Mkdir(s.path(slotDir), 0o755),
		os.Chmod(s.path(slotDir), 0o755), // independent of this process's umask
		s.writeNames(t),
	); err != nil {
		return errors.Join(fmt.Errorf("preparing a scratch directory in advance: %w", err), s.Remove())
	}
	return nil
}

// slotDir is the mount point for the inputs of a container that was started in advance. Only MakeAhead creates it.
const slotDir = "slot"

// Slot returns the empty directory that is bound into a container as its build directory, and on which Fill later
// mounts the inputs. ok is false unless MakeAhead created this Scratch.
func (s Scratch) Slot() (dir string, ok bool) {
	_, err := os.Lstat(s.path(slotDir))
	return s.path(slotDir), err == nil
}

// Fill mounts the input tree in a Scratch that MakeAhead created, and sets the file times that t asks for.
func (s Scratch) Fill(t Tree) error {
	when := time.Unix(t.Epoch, 0)
	for _, name := range NameFiles {
		if err := os.Chtimes(s.Name(name), when, when); err != nil {
			return fmt.Errorf("setting the times of the container's host name and resolver files: %w", err)
		}
	}
	if err := s.grow(t); err != nil {
		return err
	}
	if err := s.layers(t); err != nil {
		return fmt.Errorf("preparing the layers of the build directory: %w", err)
	}
	if err := unix.Mount("gavel", s.path(slotDir), "overlay", unix.MS_NOSUID|unix.MS_NODEV, s.OverlayOptions()); err != nil {
		return fmt.Errorf("mounting the build directory: %w", err)
	}
	return nil
}
