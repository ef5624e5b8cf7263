// Package ecosystem defines the types that describe how a published package relates to a commit. The packages
// crate, npm and python beside it each have a function Lay of the type Rules. These functions only read text, and run nothing.
package ecosystem

import (
	"crypto/sha256"
	"path"
	"slices"
)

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
	// Top is the single folder that contains all members. It is "" if there is no such folder, and always for a wheel.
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
	// Links has the paths of the symbolic links.
	Links map[string]bool
	// Unexported, unless nil, reports whether git archive leaves a file out: it has export-ignore, or lies in a submodule.
	Unexported func(path string) bool
	// InSubmodule, unless nil, reports whether a file lies in a submodule.
	InSubmodule func(path string) bool
}

// Reaches reports whether the commit has a file or a link at a path, or a link at one of its directories.
func (c Commit) Reaches(file string) bool {
	_, found := slices.BinarySearch(c.Paths(), file)
	for dir := path.Dir(file); !found && dir != "." && dir != "/"; dir = path.Dir(dir) {
		found = c.Links[dir]
	}
	return found
}

// Exports reports whether git archive writes a file of the commit.
func (c Commit) Exports(path string) bool { return c.Unexported == nil || !c.Unexported(path) }

// Rules is a function that knows one packaging system, such as npm. It returns how the files of a package map to the
// commit, or nil if the package belongs to another system.
type Rules func(Package, Commit) *Layout

// Layout describes how the members of a package map to a commit, and the verdicts on its metadata.
type Layout struct {
	Kind string // such as "crate" or "npm package"
	// Root is the directory of the commit whose manifest has the package's name and version. It is "" for the top.
	Root string
	// OtherCommit is the commit from which the package says that it was packed, unless that is the compared one.
	OtherCommit string
	// Source, unless nil, returns the path that a member must have in the commit. Otherwise that is the member's path below Root.
	Source func(member string) string
	// Metadata has a verdict for each file in the package that the packaging tool generates, such as PKG-INFO. The key is
	// the file's path. These files are not compared byte for byte with the commit.
	Metadata map[string]Verdict
	// Findings are problems of the package as a whole, such as a name that two manifests have.
	Findings []Verdict
	// Hazards has a verdict for each risk that a file-by-file comparison would miss. A file in the package is such a risk
	// if it runs automatically. A file of the commit is one if the package omits it, although its tool packs it
	// or an import then loads other code.
	//
	// The hazards are dropped if a package built from the commit has the same files.
	Hazards []Verdict
	// Notes are remarks for the user that do not affect the result, such as that a library's lock file was generated.
	Notes []string
	// IgnoresModes is true if the packaging tool sets the execute bits by itself, so that they are not compared.
	IgnoresModes bool
	// WithBuild, unless nil, judges the metadata again, with a package that this machine has built from the commit.
	WithBuild func(built Package) map[string]Verdict
}

// Outcome is the result of comparing a package's member with the commit.
type Outcome uint8

// The outcomes, from the best to the worst.
const (
	// Agrees means that the member is equivalent to its source in the commit.
	Agrees Outcome = iota + 1
	// NeedsBuild means that the commit's build computes the member, so that only a build can check it.
	NeedsBuild
	// Unread means that gavel cannot judge the member, and a person must read it.
	Unread
	// Contradicts means that the member's meaning differs from its source in the commit.
	Contradicts
)

// Verdict is the judgement of a member or of a package.
type Verdict struct {
	Outcome Outcome
	// Why is the reason, as a sentence without a full stop. Any text from the package in it is quoted.
	Why string
	// Against is the path of the commit's file against which the report shows a diff, or empty.
	Against string
}
