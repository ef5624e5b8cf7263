package comparefolder

import (
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
)

// inference derives a layout without the commit. SHA256SUMS is not signed, so it serves only as a hint about which output
// has which name. Each of its lines is verified against the signed results.
type inference struct {
	all    *outputs
	listed bool // SHA256SUMS is there, and is not damaged
	// placed maps each output to the name under which SHA256SUMS lists it. The jobs that made these outputs are the
	// released jobs.
	placed  map[*output]string
	renamed []string // only SHA256SUMS says that these names are right
	faults  []Fault
}

// Infer returns the layout of a release for a reader who has no clone. r is the report of check.OfRelease on p. `files`
// has the digest of each file that the reader has, by its path. `sums` is the content of SHA256SUMS, if that is among them.
// Compare reports each line of that list which does not fit the signed results.
func Infer(p *lineage.Proof, r *check.Report, files map[string]lineage.Sum, sums []byte) *Layout {
	f := &inference{all: outputsOf(p, r), placed: map[*output]string{}}
	list, err := ParseSums(string(sums))
	if err != nil {
		if _, has := files[SumsName]; has {
			f.fail(SumsName, "%v", err)
		}
		return &Layout{Outputs: f.recognise(files), inferred: f}
	}
	f.listed = true
	f.placeListed(list)
	f.findSwaps()
	f.findUnlisted()
	return &Layout{Outputs: append(list, f.links()...), inferred: f}
}

// Renamed returns the names in an inferred layout that the signed results do not confirm.
func (l *Layout) Renamed() []string { return l.inferred.renamed }

// AbsentJobs returns the jobs whose outputs an inferred layout lacks. Only the commit says whether they are released.
func (l *Layout) AbsentJobs() (jobs []string) {
	for _, o := range l.inferred.all.files {
		if !l.inferred.isListed(o) && !slices.Contains(jobs, o.job) {
			jobs = append(jobs, o.job)
		}
	}
	return jobs
}

// Misnamed returns an explanation if a file has the name of one output of a release, but the content of another.
// Otherwise it returns "". r is the report of check.OfRelease on p.
func Misnamed(p *lineage.Proof, r *check.Report, name string, sum lineage.Sum) string {
	return outputsOf(p, r).misnamed(name, sum)
}

func (f *inference) fail(p, format string, args ...any) {
	f.faults = append(f.faults, Fault{p, fmt.Sprintf(format, args...)})
}

// recognise returns the outputs that the reader's files seem to be, by their content or else by their names. It serves
// only to tell the reader more about a folder that fails anyway, because it lacks a usable SHA256SUMS.
func (f *inference) recognise(files map[string]lineage.Sum) (found []Output) {
	own := slices.Concat([]string{SumsName}, Attachable, IgnoreNames)
	for _, p := range slices.Sorted(maps.Keys(files)) {
		if top, _, _ := strings.Cut(p, "/"); slices.Contains(own, top) {
			continue
		}
		if wrong := f.all.misnamed(p, files[p]); wrong != "" {
			f.fail(p, "%s", wrong)
		}
		o := bestFit(f.all.bySum[files[p]], p)
		if o == nil {
			o = f.all.rival(p, files[p])
		}
		if o != nil {
			found = append(found, Output{Entry: Entry{Path: p, Kind: File}, Sum: o.Digest, Job: o.job})
		}
	}
	return found
}

// placeListed finds, for each line of SHA256SUMS, the job output that has the line's digest, and fills in the line's job.
// No output is used for two lines. A line without such an output is a fault.
func (f *inference) placeListed(list []Output) {
	flat := !slices.ContainsFunc(list, func(l Output) bool { return strings.Contains(l.Path, "/") })
	for i, l := range list {
		free := slices.DeleteFunc(slices.Clone(f.all.bySum[l.Sum]), func(o *output) bool { return f.placed[o] != "" })
		o := bestFit(free, l.Path)
		if o == nil {
			f.fail(SumsName, "lists %s, but no job made that file", check.Shown(l.Path))
			continue
		}
		f.placed[o] = l.Path
		list[i].Job = o.job
		other := f.all.rival(l.Path, l.Sum)
		switch wrong := f.all.misnamed(l.Path, l.Sum); {
		case wrong != "":
			f.fail(l.Path, "%s in %s", wrong, SumsName)
		case o.fit(l.Path) == 0 && !flat:
			f.fail(SumsName, "lists %v as %s", o, check.Shown(l.Path))
		case o.fit(l.Path) == 0, other != nil && other.fit(l.Path) >= o.fit(l.Path):
			f.renamed = append(f.renamed, l.Path)
		}
	}
}

// findSwaps reports pairs of renamed files that appear to be swapped, because each file's name resembles the other
// file's output more than its own.
func (f *inference) findSwaps() {
	renamed := slices.DeleteFunc(slices.Clone(f.all.files), func(o *output) bool { return !slices.Contains(f.renamed, f.placed[o]) })
	for _, a := range renamed {
		for _, b := range renamed {
			nameA, nameB := f.placed[a], f.placed[b]
			if a.Digest != b.Digest && b.likeness(nameA) > a.likeness(nameA) && a.likeness(nameB) > b.likeness(nameB) {
				f.fail(nameA, "has the content of %v: it was swapped with %s", a, check.Shown(nameB))
				break
			}
		}
	}
}

// releasedJobs returns the jobs that SHA256SUMS shows to be released. A job counts if one of its outputs is listed,
// unless another job has an identical output that is not listed. The line could then belong to either job.
func (f *inference) releasedJobs() map[string]bool {
	jobs := map[string]bool{}
	for o := range f.placed {
		if !slices.ContainsFunc(f.all.bySum[o.Digest], func(twin *output) bool { return twin.job != o.job && f.placed[twin] == "" }) {
			jobs[o.job] = true
		}
	}
	return jobs
}

// isListed reports whether SHA256SUMS lists the output o, or an identical output of another job. placeListed may have
// picked either of two identical outputs.
func (f *inference) isListed(o *output) bool {
	return slices.ContainsFunc(f.all.bySum[o.Digest], func(twin *output) bool {
		return f.placed[twin] != "" && (twin == o || twin.job != o.job)
	})
}

// findUnlisted finds the outputs of released jobs that are missing from SHA256SUMS. A release must contain either all
// outputs of a job or none.
func (f *inference) findUnlisted() {
	released := f.releasedJobs()
	for _, o := range f.all.files {
		if released[o.job] && !f.isListed(o) {
			f.fail(SumsName, "leaves out %v", o)
		}
	}
}

// links returns the links of the released jobs, with their paths in the folder.
func (f *inference) links() (links []Output) {
	dirs := map[string]string{}
	for _, o := range f.all.files {
		if dir, below := strings.CutSuffix("/"+f.placed[o], "/"+o.Path); below {
			dirs[o.job] = "." + dir
		}
	}
	for _, o := range f.all.links {
		if dir, released := dirs[o.job]; released {
			links = append(links, Output{Entry: Entry{Path: path.Join(dir, o.Path), Kind: Link, Target: o.Target}, Job: o.job})
		}
	}
	return links
}
