// Package archive lists the members of a published tar or zip file. It checks every byte of the container, because an
// archive that two programs read differently can show one file to a checker and install another. It writes no file and
// runs nothing.
package archive

import "errors"

// Kind is the type of a member.
type Kind uint8

// The kinds of member. An entry of any other type is among an archive's Faults.
const (
	File Kind = iota + 1
	Link
	Directory
)

// Member is an entry of an archive.
type Member struct {
	// Path is clean and has slashes. It has the archive's top folder, if there is one.
	Path string
	Kind Kind
	// HasMode is false if the entry has no mode, as in a zip from Windows.
	HasMode, Executable bool
	// WorldWritable says that the mode lets everybody change the file or the directory.
	WorldWritable bool
	Target        string // of a link
	SizeBytes     int64
	SHA256        [32]byte
	// Content is nil unless the caller of Read asked for it.
	Content []byte
}

// Archive is the listing of a tar or a zip.
type Archive struct {
	Zip     bool
	Members []Member // in the archive's order
	// Faults has a sentence for each way in which programs may unpack the archive differently or dangerously. Its names are quoted.
	Faults []string
	// Ambiguous is true if, because of some fault, different programs may unpack different content. It is false if the only
	// faults are hard links, devices or setuid bits.
	Ambiguous bool
	// Twins lists the groups of paths that differ only by case or by their Unicode form. Some file systems keep only one of each group.
	Twins [][]string
}

var (
	// ErrNoArchive reports that a file is neither a tar, a compressed tar nor a zip.
	ErrNoArchive = errors.New("it is no archive")
	// ErrLimit reports that an archive exceeds one of the size limits of this package.
	ErrLimit = errors.New("the archive exceeds a limit")
)
