// Package ecosystem has the types with which the rules for crates, npm and Python say how a package relates to a commit. Each package below
// this one has a function Lay of the type Rules. The rules read text, and run nothing.
package ecosystem

import "crypto/sha256"

// Files are the files of a commit or of a package. Paths have slashes.
type Files interface {
	// Paths returns the sorted paths of all files and links.
	Paths() []string
	// Read returns a file's content. For a commit it follows links. ok is false if there is no such file, or if the file is too large.
	Read(path string) (content []byte, ok bool)
}

// Package is a published archive.
type Package struct {
	// Files has the members by their paths below Top.
	Files
	Name string // of the archive's file, without its directory
	Zip  bool
	// Top is the one folder that holds all members. It is "" if there is no such folder, and always for a wheel.
	Top string
	// Digests, unless nil, returns a member's digest without its content. isFile is false for a link.
	Digests func(member string) (d Digest, isFile bool)
}

// Digest identifies the content of a file.
type Digest struct {
	SHA256    [32]byte
	SizeBytes int64
}

// Digest returns the digest of a member, however large it is. isFile is false for a link.
func (p Package) Digest(member string) (_ Digest, isFile bool) {
	if p.Digests != nil {
		return p.Digests(member)
	}
	content, isFile := p.Read(member)
	return Digest{sha256.Sum256(content), int64(len(content))}, isFile
}

// Commit is the commit that a package is compared with. Its paths begin at the top of the repository.
type Commit struct {
	Files
	ID string // in hex
}

// Rules returns the layout of a package, or nil if the package is of another kind.
type Rules func(Package, Commit) *Layout

// Layout says where the members of a package come from.
type Layout struct {
	Kind string // such as "crate" or "npm package"
	// Root is the directory of the commit whose manifest has the package's name and version. It is "" for the top.
	Root string
	// Source, unless nil, returns the path that a member must have in the commit. Otherwise that is the member's path below Root.
	Source func(member string) string
	// Metadata has the verdict on each member that a packer writes. No such member is compared with a file of the commit by its bytes.
	Metadata map[string]Verdict
	// Findings concern the package as a whole, such as a name that fits two manifests.
	Findings []Verdict
	// Hazards are files that run unasked, and omissions that change what an import finds. A build that has the same members clears them.
	Hazards []Verdict
	// Notes are facts for the reader that change no status, such as that a library's lock file was generated.
	Notes []string
	// IgnoresModes says that the packer sets the execute bits by itself, so that they say nothing.
	IgnoresModes bool
	// WithBuild, unless nil, judges the metadata again, with a package that this machine has built from the commit.
	WithBuild func(built Package) map[string]Verdict
}

// Outcome says what a reader must do about a member.
type Outcome uint8

// The outcomes, from the best to the worst.
const (
	// Agrees says that the member means what the commit says.
	Agrees Outcome = iota + 1
	// NeedsBuild says that the commit computes the member, so that only a build can tell.
	NeedsBuild
	// Unread says that a person must read the member.
	Unread
	// Contradicts says that the member means something else than the commit says.
	Contradicts
)

// Verdict is the judgement of a member or of a package.
type Verdict struct {
	Outcome Outcome
	// Why is a sentence without its full stop. Text from a package is quoted in it.
	Why string
	// Against, unless empty, is the commit's file from which the report shows a diff.
	Against string
}
