package origin

import (
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/plural"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/verify/dossier"
)

// maxLinks limits the length of a chain of links. Linux has the same limit.
const maxLinks = 40

// folder compares the user's files with the results in a release's proof. SHA256SUMS is not signed, so it serves only
// as a hint about which output has which name. Each of its lines is verified against the signed results.
type folder struct {
	drop  *Drop
	proof *lineage.Proof
	root  string                 // the directory of the proof
	left  map[string]lineage.Sum // the dropped files that nothing has accounted for yet
	list  []sumsLine             // nil if SHA256SUMS is missing or damaged
	all   *outputs
	// placed maps each output to the name under which SHA256SUMS lists it. The jobs that made these outputs are the
	// released jobs.
	placed map[*output]string

	// The fields of this group list the comparison's findings. They identify files by their paths in the folder.
	made, changed, missing, foreign []string
	renamed                         []string // only SHA256SUMS says that these names are right
	loose                           []string // chosen without their directories
	unsigned                        []string // equal to a digest in the proof that nobody has signed
	unchecked                       []string // no digest covers them
	further                         []string // proofs of other farms
	failures                        []string // a sentence for each entry of changed
	signed                          bool     // the farm's statement confirms which files the release has
	inputsUnlisted                  bool     // the folder has inputs, but its proof is too old to list them
}

func newFolder(d *Drop, proof string, p *lineage.Proof, files []string) (_ *folder, err error) {
	f := &folder{drop: d, proof: p, root: path.Dir(proof), left: map[string]lineage.Sum{}, placed: map[*output]string{}}
	for _, name := range files {
		if f.left[name], err = d.sum(name); err != nil {
			return nil, err
		}
	}
	name, _, found := f.takeFile(releaseSums)
	if !found {
		f.missing = append(f.missing, releaseSums)
		return f, nil
	}
	raw, err := d.read(name, maxSumsBytes)
	if err != nil {
		return nil, err
	}
	if f.list, err = parseSums(string(raw)); err != nil {
		f.fail(releaseSums, "%v", err)
	}
	return f, nil
}

func (f *folder) fail(p, format string, args ...any) {
	if !slices.Contains(f.changed, p) {
		f.changed = append(f.changed, p)
	}
	f.failures = append(f.failures, check.Shown(p)+" "+fmt.Sprintf(format, args...))
}

// takeFile removes the file at path p from the files that remain to be compared, and returns its name and digest. It looks
// inside the folder first, and then among the files that were dropped separately.
func (f *folder) takeFile(p string) (name string, sum lineage.Sum, found bool) {
	for _, name := range []string{f.root + "/" + p, p} {
		if sum, found = f.left[name]; found {
			delete(f.left, name)
			return name, sum, true
		}
	}
	return "", sum, false
}

// pathOf returns the path in the folder of a dropped file.
func (f *folder) pathOf(name string) string { return strings.TrimPrefix(path.Clean(name), f.root+"/") }

func (f *folder) leftNames() []string { return slices.Sorted(maps.Keys(f.left)) }

// takeStatus takes the user's status list from the remaining files, and returns it in the form of dossier.Given.Parts.
// It returns nil if the release has an output with the status list's name.
func (f *folder) takeStatus() map[string]io.ReaderAt {
	if slices.ContainsFunc(f.list, func(l sumsLine) bool { return path.Base(l.name) == dossier.FileStatus }) {
		return nil
	}
	name, _, _ := f.takeFile(dossier.FileStatus)
	return map[string]io.ReaderAt{dossier.FileStatus: f.drop.Files[name]}
}

// compare compares every file with the release, and records the findings in f. r is the report on the proof's jobs. An
// error means that a file cannot be read.
func (f *folder) compare(r *check.Report) error {
	f.all = outputsOf(f.proof, r)
	f.placeListed()
	f.findSwaps()
	f.findUnlisted()
	f.compareListed()
	if err := f.compareAttached(r); err != nil {
		return err
	}
	links := f.links()
	for _, name := range f.leftNames() {
		f.compareUnlisted(f.pathOf(name), f.left[name], links)
	}
	return nil
}

// placeListed finds, for each line of SHA256SUMS, the job output that has the line's digest. No output is used for two
// lines. A line without such an output is a failure.
func (f *folder) placeListed() {
	flat := !slices.ContainsFunc(f.list, func(l sumsLine) bool { return strings.Contains(l.name, "/") })
	for _, l := range f.list {
		free := slices.DeleteFunc(slices.Clone(f.all.bySum[l.sum]), func(o *output) bool { return f.placed[o] != "" })
		o := bestFit(free, l.name)
		if o == nil {
			f.fail(releaseSums, "lists %s, but no job made that file", check.Shown(l.name))
			continue
		}
		f.placed[o] = l.name
		other := f.all.rival(l.name, l.sum)
		switch wrong := f.all.misnamed(l.name, l.sum); {
		case wrong != "":
			f.fail(l.name, "%s in %s", wrong, releaseSums)
		case o.fit(l.name) == 0 && !flat:
			f.fail(releaseSums, "lists %v as %s", o, check.Shown(l.name))
		case o.fit(l.name) == 0, other != nil && other.fit(l.name) >= o.fit(l.name):
			f.renamed = append(f.renamed, l.name)
		}
	}
}

// findSwaps reports pairs of renamed files that appear to be swapped, because each file's name resembles the other
// file's output more than its own.
func (f *folder) findSwaps() {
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
func (f *folder) releasedJobs() map[string]bool {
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
func (f *folder) isListed(o *output) bool {
	return slices.ContainsFunc(f.all.bySum[o.Digest], func(twin *output) bool {
		return f.placed[twin] != "" && (twin == o || twin.job != o.job)
	})
}

// findUnlisted finds the outputs of released jobs that are missing from SHA256SUMS. A release must contain either all
// outputs of a job or none.
func (f *folder) findUnlisted() {
	released := f.releasedJobs()
	for _, o := range f.all.files {
		if released[o.job] && !f.isListed(o) {
			f.fail(releaseSums, "leaves out %v", o)
		}
	}
}

// compareListed compares the files with SHA256SUMS. A file that the user selected without its directory is matched by
// its base name.
func (f *folder) compareListed() {
	byBase := map[string][]string{}
	for _, name := range f.leftNames() {
		if path.Dir(name) == "." {
			byBase[path.Base(name)] = append(byBase[path.Base(name)], name)
		}
	}
	var rest []sumsLine
	for _, l := range f.list { // equal content comes first, because several released files may have one base name
		names := append([]string{f.root + "/" + l.name, l.name}, byBase[path.Base(l.name)]...)
		if !f.match(l, names, true) {
			rest = append(rest, l)
		}
	}
	for _, l := range rest {
		names := append([]string{f.root + "/" + l.name, l.name}, byBase[path.Base(l.name)]...)
		if f.match(l, names, false) {
			f.fail(l.name, "does not have the content that %s lists", releaseSums)
		} else {
			f.missing = append(f.missing, l.name)
		}
	}
}

// match pairs a line of SHA256SUMS with the first suitable file in names, and removes that file from the remaining
// files. If equal is true, the file must have the line's digest, and otherwise it must have a different digest. match
// reports whether it found a file.
func (f *folder) match(l sumsLine, names []string, equal bool) bool {
	for _, name := range names {
		if sum, found := f.left[name]; !found || (sum == l.sum) != equal {
			continue
		}
		delete(f.left, name)
		if f.pathOf(name) != l.name {
			f.loose = append(f.loose, l.name)
		}
		if equal && len(f.all.bySum[l.sum]) > 0 && !slices.Contains(f.changed, l.name) {
			f.made = append(f.made, l.name)
		}
		return true
	}
	return false
}

// links returns the targets of the released jobs' links, by their paths in the folder.
func (f *folder) links() map[string]string {
	dirs := map[string]string{}
	for _, o := range f.all.files {
		if dir, below := strings.CutSuffix("/"+f.placed[o], "/"+o.Path); below {
			dirs[o.job] = "." + dir
		}
	}
	links := map[string]string{}
	for _, o := range f.all.links {
		if dir, released := dirs[o.job]; released {
			links[path.Join(dir, o.Path)] = o.Target
		}
	}
	return links
}

// resolveLinks returns the path p with its symbolic links resolved. links maps each link's path to its target.
func resolveLinks(p string, links map[string]string) string {
	for range maxLinks {
		link := p
		for link != "." && link != "/" && links[link] == "" {
			link = path.Dir(link)
		}
		if links[link] == "" {
			break
		}
		p = path.Join(path.Dir(link), links[link], p[len(link):])
	}
	return p
}

// compareUnlisted checks a file that SHA256SUMS does not list. The file may be a link to a listed file, because a browser
// presents a link as a copy of its target.
func (f *folder) compareUnlisted(p string, sum lineage.Sum, links map[string]string) {
	target := resolveLinks(p, links)
	at := slices.IndexFunc(f.list, func(l sumsLine) bool { return l.name == target })
	switch wrong := f.all.misnamed(p, sum); {
	case at >= 0 && f.list[at].sum != sum:
		f.fail(p, "does not have the content of %s", check.Shown(target))
	case at >= 0:
	case f.list != nil:
		f.foreign = append(f.foreign, p)
	case wrong != "":
		f.fail(p, "%s", wrong)
	case len(f.all.bySum[sum]) > 0:
		f.made = append(f.made, p)
	case f.all.rival(p, sum) != nil:
		f.fail(p, "is not %v", f.all.rival(p, sum))
	default:
		f.foreign = append(f.foreign, p)
	}
}

// caveats returns a sentence for each fact that the comparison of this folder could not establish.
func (f *folder) caveats() (lines []string) {
	add := func(format string, names []string) {
		if len(names) > 0 {
			lines = append(lines, fmt.Sprintf(format, joinNames(names)))
		}
	}
	var absent []string
	for _, o := range f.all.files {
		if !f.isListed(o) && !slices.Contains(absent, o.job) {
			absent = append(absent, o.job)
		}
	}
	if !f.signed {
		lines = append(lines, "Nobody has signed "+releaseSums+", and only the commit says which jobs a release has. So the files of a whole job could be missing.")
		add("The folder lacks the outputs of these jobs, which the commit may or may not release: %s.", absent)
	}
	add("The signed results do not confirm these names, which come only from "+releaseSums+": %s.", f.renamed)
	add("You chose these files without their directories, so the page did not check their places: %s.", f.loose)
	add("No farm has signed %s. The page compared it only with a digest in "+releaseProof+", which a forger can rewrite.", f.unsigned)
	add("The page did not check %s, because this proof lists no digest for that.", f.unchecked)
	add("The page did not check the evidence of other farms in %s.", f.further)
	if f.inputsUnlisted {
		lines = append(lines, "This proof does not list the files of "+inputsDir+", so some of them could be missing.")
	}
	if n := len(f.links()); n > 0 {
		lines = append(lines, "The jobs also made "+plural.Of(n, "link", "links")+". A browser does not show where a link points.")
	}
	return lines
}

// report returns the whole report on the folder.
func (f *folder) report(r *check.Report) string {
	failures := slices.Concat(f.failures, r.Failures)
	for _, p := range f.missing {
		failures = append(failures, check.Shown(p)+" is missing")
	}
	for _, p := range f.foreign {
		failures = append(failures, check.Shown(p)+" is not part of the release")
	}
	var files, steps []string
	for _, p := range f.made {
		files = append(files, check.Shown(p))
	}
	for _, s := range r.Steps {
		steps = append(steps, fmt.Sprintf("build %.12s, %v: %s", s.ID, s.Count, check.CommandLine(s.Arguments)))
	}
	notProven := []string{
		"that the jobs, their commands and their sources are the project's: run gavel verify FOLDER in a clone",
		"that no result was withdrawn and no key revoked after the date of the status list: drop a recent " + dossier.FileStatus,
		"that the files are harmless: a build that others reproduced can still contain harmful code",
	}
	return "count: " + r.Counted() + "\n" + section("FAILED", failures) + section("files that the jobs made", files) +
		section("steps", steps) + section("not proven", notProven)
}
