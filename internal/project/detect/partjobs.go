package detect

import (
	"cmp"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/packagelocks"
	"gavel/internal/deps"
)

// This file fits the jobs of several parts into one job file and one release.
//
// The job of a part gets the whole repository, and begins with cd. The field dir would give it only its own directory.
// No search of its files can show that this is enough: tests compute paths, and tools look for .git and their settings
// in the directories above.

var notInJobName = lazyregexp.New(`[^A-Za-z0-9_]+`)

// nameParts gives each part below the top a unique name, with which the names of its jobs begin.
func (r *Repository) nameParts() {
	taken := map[string]bool{packageJob: true} // the top may have a job package-windows
	for _, p := range r.Parts {
		if p.Dir == "." {
			continue
		}
		name := strings.Trim(notInJobName.ReplaceAllString(p.Dir, "-"), "-")
		if name == "" || len(name) > maxPartNameBytes {
			name = "part"
		}
		p.Name = name
		for n := 2; taken[p.Name]; n++ {
			p.Name = fmt.Sprint(name, n)
		}
		taken[p.Name] = true
	}
}

// JobName returns the name that one of the project's jobs, such as TestJob, has in the job file.
func (p *Project) JobName(job string) string {
	if p.Name == "" {
		return job
	}
	return p.Name + "-" + job
}

// findLocks adds the lock files that gavel submit would infer in dir, the project's directory. It infers none below
// the top.
func (p *Project) findLocks(dir string) {
	if len(p.Locks) == 0 && !p.unlocked {
		p.Locks = append(p.Locks, deps.Find(dir, p.Command)...)
		if p.Test != nil && len(p.Test.Locks) == 0 && isScripted(p.Kind) {
			p.Test.Locks = deps.Find(dir, p.Test.Command)
		}
	}
}

// OmitNeedlessBuild drops the job build of a library below the top, if its tests compile it and a release has its sources.
func (p *Project) OmitNeedlessBuild() {
	if p.buildless = p.Name != "" && p.library != "" && p.Test != nil && p.Release != nil; p.buildless {
		p.Notes = slices.DeleteFunc(p.Notes, func(note string) bool { return note == p.library })
	}
}

// keepsNames reports whether a job of the project makes packages for a registry. Their names are unique, and tools
// refuse them under other names.
func (p *Project) keepsNames(job string) bool {
	return job == crateJob || slices.Contains([]string{"Python", "Node", javaKind}, p.Kind) && (!p.Tree || p.Release != nil)
}

// separateFiles makes sure that no two parts publish files of one name. A part without jobs for a release gets a job
// that packs its outputs. The names of a part's archives begin with the part's name.
func (r *Repository) separateFiles() {
	if len(r.Parts) == 1 {
		return
	}
	sdist := slices.ContainsFunc(r.Parts, func(p *Project) bool { return p.Kind == "Python" })
	for _, p := range r.Parts {
		switch {
		case p.Unpublished || p.keepsNames(BuildJob):
		case p.Release == nil && (p.Name != "" || p.Tree):
			job := binaryJob(p.JobName("files"), "gavel-dist", Line(append([]string{"cp", "-R", "--parents"}, p.Outputs...))+" "+packDir)
			job.Needs = []string{BuildJob}
			p.Release = &Release{Jobs: []Job{job}, Tools: p.Tools}
		case p.Release != nil:
			for i, j := range p.Release.Jobs {
				if p.Name != "" && !p.keepsNames(j.Name) {
					p.Release.Jobs[i].Script = prefixFiles(j, p.Name)
				} else if j.Name == sourceJob && sdist { // both may be NAME-VERSION.tar.gz
					p.Release.Jobs[i].Script = prefixFiles(j, sourceJob)
				}
			}
		}
	}
}

// prefixFiles returns the job's script, with lines that let the names of its files begin with prefix.
func prefixFiles(j Job, prefix string) string {
	return lines("results=$PWD/"+j.Outputs[0]) + j.Script + lines(
		"# No other part of the release may have files of these names.",
		`cd "$results"`,
		fmt.Sprintf(`for file in *; do case $file in %s[-_]*) ;; *) mv -- "$file" "%[1]s-$file" ;; esac; done`, prefix),
	)
}

// describeFromTop makes the files and jobs that messages name those of the whole repository.
func (p *Project) describeFromTop() {
	p.File, p.Others, p.Unignored = path.Join(p.Dir, p.File), p.fromTop(p.Others), p.fromTop(p.Unignored)
	names := strings.NewReplacer("the job "+TestJob, "the job "+p.JobName(TestJob), "add "+crateJob, "add "+p.JobName(crateJob), "`gavel run ", "`gavel run "+p.JobName(""))
	for _, notes := range [][]string{cmp.Or(p.Test, &Test{}).Notes, cmp.Or(p.Release, &Release{}).Notes} {
		for i := range notes {
			notes[i] = names.Replace(notes[i])
		}
	}
}

// atTop returns a copy of a part whose commands run at the top of the repository, and whose paths are relative to it.
func (p *Project) atTop() *Project {
	if p.Dir == "." || p.Dir == "" {
		return p
	}
	q := *p
	q.Dir, q.Fetch = ".", nil
	q.Command, q.Outputs, q.Locks = p.commandFromTop(p.Command), p.fromTop(p.Outputs), p.fromTop(p.Locks)
	q.unlocked = p.unlocked || p.belowLocks && len(p.Locks) == 0
	for _, text := range p.Fetch {
		d, _ := packagelocks.ParseDownload(text) // Look has written it
		q.Fetch = append(q.Fetch, fmt.Sprintf("%s=sha256:%x=%s", d.URL, d.SHA256, path.Join(p.Dir, d.Path)))
	}
	if p.Test != nil {
		t := *p.Test
		t.Command, t.Reports, t.Locks = p.commandFromTop(t.Command), p.fromTop(t.Reports), p.fromTop(t.Locks)
		q.Test = &t
	}
	if p.Release != nil {
		q.Release = &Release{Locks: p.fromTop(p.Release.Locks)}
		for _, j := range p.Release.Jobs {
			j.Script, j.Outputs = p.scriptFromTop(j.Script), p.fromTop(j.Outputs)
			q.Release.Jobs = append(q.Release.Jobs, j)
		}
	}
	return &q
}

func (p *Project) fromTop(paths []string) []string {
	moved := slices.Clone(paths)
	for i, name := range paths {
		if name != packagelocks.None {
			moved[i] = path.Join(p.Dir, name)
		}
	}
	return moved
}

func (p *Project) commandFromTop(command []string) []string {
	script := Line(command)
	if len(command) == 3 && command[0] == "sh" && (command[1] == "-ec" || command[1] == "-c") {
		script = command[2]
	}
	return []string{"sh", "-ec", p.scriptFromTop(script)}
}

func (p *Project) scriptFromTop(script string) string {
	separator := " && "
	if strings.ContainsAny(script, "\n;|") { // in "cd DIR && A; B" and "cd DIR && A || B", sh -e runs B after cd has failed
		separator = "\n"
	}
	return strings.Join(slices.Concat([]string{"cd " + Line([]string{p.Dir})}, p.copies, []string{script}), separator)
}

// copySharedFiles lets the jobs of a part replace links such as LICENSE -> ../LICENSE by their targets. An sdist would
// have such a link without its target, and npm would leave it out. top is the repository.
func (p *Project) copySharedFiles(top *tree) {
	if p.Unpublished || p.Kind != "Python" && p.Kind != "Node" {
		return
	}
	for _, e := range top.list(p.Dir) {
		name := path.Join(p.Dir, e.Name())
		if target, err := fs.ReadLink(top.files, name); err == nil && strings.HasPrefix(target, "../") && top.isFile(name) && isSafePath(e.Name()) {
			p.copies = append(p.copies, Line([]string{"cp", "--remove-destination", target, e.Name()}))
		}
	}
}

// markOwnVersions finds the parts whose packages cannot all have the version of one tag. If the manifests differ, the
// tag follows the packages of the top.
func (r *Repository) markOwnVersions() {
	var all []string
	for _, p := range r.Parts {
		if !p.Unpublished {
			all = append(all, p.versions...)
		}
	}
	if top := r.Parts[0]; top.Dir == "." && !top.Unpublished && len(distinct(top.versions)) == 1 {
		all = top.versions
	}
	r.Version = ""
	if len(distinct(all)) == 1 {
		r.Version = all[0]
	}
	for _, p := range r.Parts {
		p.OwnVersion = !p.Unpublished && slices.ContainsFunc(p.versions, func(v string) bool { return v != r.Version })
	}
}

func distinct(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

var setupVersion = lazyregexp.New(`(?m)(?:^|[\s(,])(?:__)?version(?:__)?\s*=\s*["']?(\d[\w.+!-]*)`)

// pythonVersions returns the version that a Python package's files state, if any.
func (t *tree) pythonVersions(settings table) []string {
	version := cmp.Or(settings.table("project").text("version"), settings.table("tool").table("poetry").text("version"),
		firstGroup(setupVersion, t.text("setup.cfg")+"\n"+t.text("setup.py")))
	if version == "" || version == "0.0.0" { // plug-ins replace that by the tag's
		return nil
	}
	return []string{version}
}
