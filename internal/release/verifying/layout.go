package verifying

import (
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"gavel/api/client/upload"
	"gavel/cas/tree"
	"gavel/internal/proof/lineage"
	"gavel/internal/release/jobfile"
	"gavel/internal/release/recipe"
)

// These are the file names of the Sigstore bundle and of its signer's public key, in a flat folder (one without subdirectories).
const (
	BundleName = "release.sigstore.json"
	KeyName    = "release.pub"
)

// IgnoreNames are the ignore files that keep a release's folder out of commits and uploads. Each contains IgnoreAll.
var IgnoreNames = []string{".gitignore", upload.IgnoreName}

// IgnoreAll is the content of each file in IgnoreNames.
const IgnoreAll = "*\n"

// attachable lists the files that a release's folder may have besides the jobs' outputs, and whose digests the proof
// then lists.
var attachable = []string{BundleName, KeyName, InputsArchive, InputsName}

// furtherProof matches the file name of another farm's proof, as `gavel rebuild --farm` writes it.
var furtherProof = regexp.MustCompile(`^release-[0-9a-f]{12}\.proof$`)

// Placed is an output of a released job. Its Path is relative to the release's folder.
type Placed struct {
	upload.Made
	Job    *jobfile.Job
	Output string // the output's path in the project
}

// Layout lists the outputs that belong in a release's folder, sorted by path. For a flat folder it lists only regular files,
// and returns an error if two of them would get the same name.
func Layout(c *recipe.Commit, results recipe.Results) (all []Placed, _ error) {
	taken := map[string]string{}
	for _, name := range slices.Concat([]string{ProofName, SumsName}, attachable) {
		taken[strings.ToLower(name)] = "a file that gavel release writes"
	}
	for _, j := range c.All {
		for _, m := range results[j] {
			if !slices.Contains(c.Jobs, j) || c.Flat && m.Type != tree.File {
				continue
			}
			p := Placed{m, j, path.Join(j.Dir, m.Path)}
			p.Path = c.Place(c.Tag, j, m.Path)
			folded := strings.ToLower(p.Path) // GitHub, macOS and Windows ignore case in names
			if other, twice := taken[folded]; twice && c.Flat {
				advice := `Add a pattern such as names = "{path}" or names = "{stem}-{job}{ext}" to [release]`
				if c.Names != "" || !strings.EqualFold(p.Path, path.Base(m.Path)) {
					advice = "File names in a flat folder can have only ASCII letters, digits and the characters ._+- (no others). In [release], change the setting `names` or remove the setting `flat`. Or let the job rename the files or pack them into an archive"
				}
				return nil, fmt.Errorf("the output %q and %s would both be named %s in the flat folder. %s. Then commit, and tag the new commit", p.Output, other, p.Path, advice)
			}
			all, taken[folded] = append(all, p), fmt.Sprintf("the output %q", p.Output)
		}
	}
	slices.SortFunc(all, func(a, b Placed) int { return strings.Compare(a.Path, b.Path) })
	return all, nil
}

// layoutOf calls Layout with the results in a proof. The proof must have passed Check.
func layoutOf(c *recipe.Commit, p *lineage.Proof) ([]Placed, error) {
	results := recipe.Results{}
	for _, j := range c.Jobs {
		if len(j.Outputs()) > 0 {
			results[j] = Made(ResultOf(p, j))
		}
	}
	return Layout(c, results)
}

// Files returns the entries of a layout that are files.
func Files(layout []Placed) []Placed {
	return slices.DeleteFunc(slices.Clone(layout), func(p Placed) bool { return p.Type != tree.File })
}

// sumsEscaper escapes a file name in the same way as sha256sum.
var sumsEscaper = strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\r", `\r`)

// Sums returns the content of a folder's SHA256SUMS.
func Sums(layout []Placed) (sums []byte) {
	for _, f := range Files(layout) {
		name := sumsEscaper.Replace(f.Path)
		if name != f.Path {
			sums = append(sums, '\\')
		}
		sums = fmt.Appendf(sums, "%s  %s\n", f.Digest.Hash, name)
	}
	return sums
}
