package comparefolder

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// output is a file or link that a job of a release has made. The farm has signed its digest, and its path relative to
// the job's directory. The proof does not determine its name in the release's folder, because only the commit specifies
// the job's directory and the naming pattern for a flat folder.
type output struct {
	build.Output
	job string
}

func (o *output) String() string {
	return fmt.Sprintf("the output %s of job %s", check.Shown(o.Path), check.Shown(o.job))
}

// outputs contains the outputs of all jobs of a release, including jobs whose outputs are not published.
type outputs struct {
	files, links []*output
	bySum        map[lineage.Sum][]*output
}

func outputsOf(p *lineage.Proof, r *check.Report) *outputs {
	all := &outputs{bySum: map[lineage.Sum][]*output{}}
	for _, j := range p.Release.Jobs {
		at := slices.IndexFunc(r.Steps, func(s check.Step) bool { return s.Build == j.Build })
		if at < 0 || r.Steps[at].Recipe.Test {
			continue
		}
		for _, made := range r.Steps[at].Result.Outputs {
			o := &output{made, j.Name}
			switch o.Type {
			case build.OutputFile:
				all.files = append(all.files, o)
				all.bySum[o.Digest] = append(all.bySum[o.Digest], o)
			case build.OutputSymlink:
				all.links = append(all.links, o)
			}
		}
	}
	return all
}

// fit scores how well a name in the folder matches the output's signed path. The score is the length of the match. A
// name matches if it is the path, ends in the path, is the path's base name, or is the path with dashes for slashes.
// The last two forms occur in a flat folder. Any other name scores 0.
func (o *output) fit(name string) int {
	switch {
	case strings.HasSuffix("/"+name, "/"+o.Path), name == strings.ReplaceAll(o.Path, "/", "-"):
		return len(o.Path)
	case name == path.Base(o.Path):
		return len(name)
	}
	return 0
}

// likeness scores how much a name resembles the output. The output's stem (its base name up to the first dot) and its
// job's name each add their length if the name contains them. Names in a flat folder are built from these two parts.
func (o *output) likeness(name string) (bytes int) {
	stem, _, _ := strings.Cut(path.Base(o.Path), ".")
	for _, word := range []string{stem, o.job} {
		if strings.Contains(name, word) {
			bytes += len(word)
		}
	}
	return bytes
}

// bestFit returns the output whose signed path is the closest match for a file name. The score of output.fit decides,
// and output.likeness breaks ties. bestFit returns nil if there are no candidates.
func bestFit(candidates []*output, name string) *output {
	if len(candidates) == 0 {
		return nil
	}
	return slices.MaxFunc(candidates, func(a, b *output) int {
		if closer := a.fit(name) - b.fit(name); closer != 0 {
			return closer
		}
		return a.likeness(name) - b.likeness(name)
	})
}

// rival returns the output whose path best matches name, among the outputs whose digest differs from sum. It returns
// nil if none matches.
func (all *outputs) rival(name string, sum lineage.Sum) (best *output) {
	for _, o := range all.files {
		if o.Digest != sum && o.fit(name) > 0 && (best == nil || o.fit(name) > best.fit(name)) {
			best = o
		}
	}
	return best
}

// misnamed returns an explanation if a file has the name of one output but the content (sum) of another. Otherwise it
// returns "".
func (all *outputs) misnamed(name string, sum lineage.Sum) string {
	own := bestFit(all.bySum[sum], name)
	if own == nil || own.fit(name) > 0 || name == own.job { // a flat folder may name a file after its job
		return ""
	}
	if other := all.rival(name, sum); other != nil {
		return fmt.Sprintf("has the name of %v, but the content of %v", other, own)
	}
	return ""
}
