package comparefolder

import "gavel/internal/proof/lineage"

// Kind is the type of an entry in a folder.
type Kind uint8

// These are the kinds of entries.
const (
	Special Kind = iota // a pipe, a socket or a device
	File
	Dir
	Link
)

// Entry is a name in a folder.
type Entry struct {
	Path   string // relative to the folder, with slashes
	Kind   Kind
	Target string // of a link
}

// Files gives access to an untrusted folder. The comparison passes only the path of a listed File to Sum and Read.
type Files interface {
	// List returns the entries of a directory, sorted by name. The folder itself is ".".
	List(dir string) ([]Entry, error)
	// Sum returns the SHA-256 of a file.
	Sum(path string) (lineage.Sum, error)
	// Read returns at most the first limit+1 bytes of a file.
	Read(path string, limit int64) ([]byte, error)
}
