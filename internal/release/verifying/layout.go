package verifying

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/cas/tree"
	"gavel/internal/project/jobfile"
	"gavel/internal/project/upload"
	"gavel/internal/proof/lineage"
	"gavel/internal/release/comparefolder"
	"gavel/internal/release/recipe"
)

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
	for _, name := range slices.Concat([]string{ProofName, SumsName}, comparefolder.Attachable) {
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

// folderLayout returns the layout that follows from the commit and the results in a proof. The proof must have passed Check.
func folderLayout(c *recipe.Commit, p *lineage.Proof) (*comparefolder.Layout, error) {
	results := recipe.Results{}
	for _, j := range c.Jobs {
		if len(j.Outputs()) > 0 {
			results[j] = Made(ResultOf(p, j))
		}
	}
	layout, err := Layout(c, results)
	return &comparefolder.Layout{Outputs: outputsOf(layout), Builds: ReleasedBuilds(c, p), Flat: c.Flat}, err
}

func outputsOf(layout []Placed) (outputs []comparefolder.Output) {
	for _, p := range layout {
		o := comparefolder.Output{Entry: comparefolder.Entry{Path: p.Path, Kind: comparefolder.Dir}, Job: p.Job.Name}
		switch p.Type {
		case tree.File:
			o.Kind = comparefolder.File
			o.Sum = p.Digest.Sum()
		case tree.Symlink:
			o.Kind = comparefolder.Link
			o.Target = p.Target
		}
		outputs = append(outputs, o)
	}
	return outputs
}

// Files returns the entries of a layout that are files.
func Files(layout []Placed) []Placed {
	return slices.DeleteFunc(slices.Clone(layout), func(p Placed) bool { return p.Type != tree.File })
}

// Sums returns the content of a folder's SHA256SUMS.
func Sums(layout []Placed) []byte { return comparefolder.Sums(outputsOf(layout)) }
