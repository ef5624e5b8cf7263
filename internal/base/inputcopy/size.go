// Package inputcopy measures the copy of an input tree, and writes the content of its files. Linux charges a page of a
// tmpfs to the process that writes it first, so the content counts against the caller and not against a sandbox.
// The package never changes the original, not even its access times.
package inputcopy

import "os"

// EntryBytes is how much of the kernel's memory a file, directory or symlink of a tmpfs takes besides its content, at most.
const EntryBytes = 2 << 10

// inlineLinkBytes is the longest target that both tmpfs and ext4 keep in a symlink's inode.
const inlineLinkBytes = 59

// Size is the space that a copy of a directory tree needs.
type Size struct {
	Bytes   int64 // the content of files and long symlinks, in whole pages
	Entries int64 // files, directories and symlinks
	Dirs    int64
}

// MemoryBytes returns how much memory the copy takes on a tmpfs.
func (s Size) MemoryBytes() int64 { return s.Bytes + s.Entries*EntryBytes }

// DiskBytes returns how much room the copy takes on a file system whose directories take room too.
func (s Size) DiskBytes() int64 { return s.Bytes + s.Dirs*int64(os.Getpagesize()) }

// AddFile counts a file with so many bytes.
func (s *Size) AddFile(bytes int64) {
	page := int64(os.Getpagesize())
	s.Bytes += (bytes + page - 1) / page * page
	s.Entries++
}

// AddDir counts a directory.
func (s *Size) AddDir() {
	s.Dirs++
	s.Entries++
}

// AddLink counts a symlink whose target has so many bytes.
func (s *Size) AddLink(bytes int64) {
	if bytes <= inlineLinkBytes {
		bytes = 0
	}
	s.AddFile(bytes)
}
