package check

import (
	"fmt"
	"slices"
	"strings"

	"gavel/internal/base/plural"
)

// OfTag returns the name of a file or folder together with the tag and the commit, for the first line of a release report.
func (r *Report) OfTag(name string) string {
	x := r.Release
	if x == nil {
		return name
	}
	tag := fmt.Sprintf("tag %s, commit %.12s", x.Tag, x.Commit)
	if x.File != "" && x.Project() != "." {
		tag = "the project " + x.Project() + " in " + tag
	}
	switch {
	case r.Partial():
		here := slices.DeleteFunc(slices.Clone(x.Files), func(p string) bool { return slices.Contains(x.Folder.Missing, p) })
		name += fmt.Sprintf(" has %d of the %s of %s, and none of them is changed", len(here), plural.Count(len(x.Files), "file"), tag)
		if foreign := len(x.Folder.Foreign); foreign > 0 {
			name += fmt.Sprintf(". It also has %s that the release lacks", plural.Count(foreign, "file"))
		}
		return name
	case !r.Verified():
		return name + " as a release of " + tag
	case x.Workflow != "":
		name += fmt.Sprintf(" is from %s, built by a CI job of the workflow %s", tag, x.Workflow)
	case x.Files != nil:
		name += " is the whole release of " + tag
	case x.Renamed:
		name += fmt.Sprintf(" is the released file %s from %s, job %s", x.Path, tag, x.Job)
	default:
		name += fmt.Sprintf(" is from %s, job %s", tag, x.Job)
	}
	if r.OwnTools && r.byRecipe() {
		name += ", built with the farm's own tools"
	}
	if len(x.Dissent) > 0 {
		name += ", but not all workers agreed"
	}
	return name
}

// releaseLines returns a release report's text after its first line.
func (r *Report) releaseLines() string {
	var b strings.Builder
	add := func(label string, lines ...string) {
		for _, line := range lines {
			b.WriteString(label + ": " + quoteIfUnprintable(line) + "\n")
		}
	}
	add("count", r.Counted())
	if f := r.Release.Folder; f != nil {
		add("changed", pathsLine(f.Changed)...)
		add("missing", pathsLine(f.Missing)...)
		add("foreign", pathsLine(f.Foreign)...)
	}
	add("from", r.origin())
	for _, a := range r.Release.Addresses {
		add("image", a.Address+" has "+a.Image+", which the commit pins")
	}
	add("steps", r.work())
	add("trusted", r.trustedInputs()...)
	add("dissent", r.Release.Dissent...)
	if r.Release.Files == nil || len(r.Steps) == 1 { // a folder may have many commands, and -v lists them
		add("command", r.last.briefCommand())
	}
	add("log", r.logged())
	add("farm", r.trusted())
	if r.byRecipe() {
		add("trust", "you rely on that farm, whose owner could sign any file. To check the release without the farm, run gavel rebuild FOLDER")
	} else {
		add("trust", "you rely on that farm, and on the CI job that chose the commands")
	}
	add("note", r.Release.Notes...)
	return b.String()
}

// pathsLine returns one line that names the first three paths and counts the rest. It returns nil if there are no paths.
func pathsLine(paths []string) []string {
	if len(paths) == 0 {
		return nil
	}
	var quoted []string
	for _, p := range paths {
		quoted = append(quoted, shown(p))
	}
	return []string{joinFirstFew(quoted, ", ")}
}

// trustedInputs returns a report line that lists the generated inputs which no step made, or nil if there are none. It
// applies to a release that a CI workflow built. Only the CI job vouches for such inputs, and a command on the job's
// machine may have made them.
func (r *Report) trustedInputs() []string {
	var paths []string
	for _, in := range r.ToolInputs {
		if generated(in.Path) {
			paths = append(paths, shown(in.Path))
		}
	}
	if paths == nil {
		return nil
	}
	line := "only the CI job vouches for " + plural.Count(len(paths), "generated input") + ": "
	if more := len(paths) - maxNamedInputs; more > 0 {
		return []string{fmt.Sprintf("%s%s, and %d more that -v lists", line, strings.Join(paths[:maxNamedInputs], ", "), more)}
	}
	return []string{line + strings.Join(paths, ", ")}
}

// describeRecipe returns the start of the "from" line in a release report.
func (r *Report) describeRecipe() string {
	x := r.Release
	if !r.Genuine() {
		return fmt.Sprintf("compared with the recipe in %s of commit %.12s", x.File, x.Commit)
	}
	text := fmt.Sprintf("the output %s of the recipe in the commit's %s", shown(x.Output), x.File)
	if x.Files != nil {
		text = fmt.Sprintf("%s of the recipe in the commit's %s, with their names and their list of sums", plural.Count(len(x.Files), "file"), x.File)
	}
	if n := len(x.LeftOut); n > 0 {
		text += fmt.Sprintf("; %s of the commit left out, such as %s", plural.Count(n, "path"), shown(x.LeftOut[0]))
	}
	if n := len(x.LFS); n > 0 {
		text += fmt.Sprintf("; %s from Git LFS", plural.Count(n, "file"))
	}
	if n := len(x.Farms); n > 1 {
		text += fmt.Sprintf("; %d farms built the same bytes", n)
	}
	return text
}
