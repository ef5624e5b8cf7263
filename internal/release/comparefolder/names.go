package comparefolder

import "gavel/internal/base/lazyregexp"

// These are the files in a release's folder other than the outputs.
const (
	ProofName  = "release.proof"
	SumsName   = "SHA256SUMS"
	InputsName = "release.inputs"
	// InputsArchive replaces the directory InputsName in a flat folder, which has no subdirectories.
	InputsArchive = InputsName + ".tar"
	// BundleName and KeyName are the farm's statement about the release and its signer's key. Only a flat folder has them.
	BundleName = "release.sigstore.json"
	KeyName    = "release.pub"
)

// Attachable lists the files that a release's folder may have besides the jobs' outputs, and whose digests the proof
// then lists.
var Attachable = []string{BundleName, KeyName, InputsArchive, InputsName}

// IgnoreNames are the ignore files that keep a release's folder out of commits and uploads. Each contains IgnoreAll. A
// folder has them only if it was written inside a clone.
var IgnoreNames = []string{".gitignore", ".gavelignore"}

// IgnoreAll is the content of each file in IgnoreNames.
const IgnoreAll = "*\n"

var furtherProof = lazyregexp.New(`^release-[0-9a-f]{12}\.proof$`)

// IsFurtherProof reports whether name is that of another farm's proof, as `gavel rebuild --farm` writes it.
func IsFurtherProof(name string) bool { return furtherProof.MatchString(name) }
