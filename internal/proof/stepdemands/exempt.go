package stepdemands

import (
	"path"
	"strings"

	"gavel/internal/proof/lineage"
)

// Exemption is a kind of input that needs no step. No worker can choose the bytes, the mode or the presence of such an
// input. So being empty, a link or a directory exempts nothing.
type Exemption struct {
	// Input names the kind. It is the first column of the table in docs/SECURITY.md.
	Input string
	// Reason says why the input needs no step.
	Reason string
	// ChosenBy says who could choose the input's bytes.
	ChosenBy string
}

// These are all inputs that need no step.
var (
	Source       = &Exemption{"a file of the commit", "The check compares its bytes and its mode with your clone", "the commit's authors"}
	Git          = &Exemption{"a file of gavel's small `.git`", "The check makes it again from your clone", "whoever made the commits and tags"}
	Package      = &Exemption{"a package or a download", "The action names its digest, and no build made it", "its publisher, and the requester"}
	Tool         = &Exemption{"a file that the build tool wrote or fetched", "No command makes it. The check knows it by its path, and lists it", "the requester's machine"}
	RunfilesMark = &Exemption{"an empty `__init__.py` or `.runfile` among runfiles", "Bazel writes it itself", "nobody"}
	Directory    = &Exemption{"an empty directory that is no output", "A commit cannot have one, and no job that is needed declares it", "the requester"}
	Pinned       = &Exemption{"a file that your policy pins", "You have named its digest", "you"}
	Uncompared   = &Exemption{"without `--source`, a file outside `bazel-out/` or an empty one", "It may be a source. The report says that it was not compared", "the requester, who may have left a step out"}
)

// Exemptions is the table of all of them.
var Exemptions = []*Exemption{Source, Git, Package, Tool, RunfilesMark, Directory, Pinned, Uncompared}

// Runfiles returns the reason why a runfile with this path and digest needs no step, or nil if it needs one.
type Runfiles func(path string, sum lineage.Sum) *Exemption

// IsRunfilesMark reports whether a file is of the kind RunfilesMark. name is its path with slashes. Bazel puts
// .runfile at the top of the main repository's runfiles if that directory would be empty.
func IsRunfilesMark(name string, sum lineage.Sum) bool {
	_, runfile, ok := strings.Cut(name, ".runfiles/")
	_, inRepository, _ := strings.Cut(runfile, "/")
	return ok && sum == lineage.EmptySum && (path.Base(runfile) == "__init__.py" || inRepository == ".runfile")
}
