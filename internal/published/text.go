package published

import (
	"cmp"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"gavel/internal/base/printable"
	"gavel/internal/display/words"
)

// Text writes the report for a terminal: the overall result, the most severe findings, the full list, a bounded part of the diffs,
// and the lines with which the reader can accept members.
func (r *Report) Text(w io.Writer) error {
	blocks := [][]string{r.head()}
	for _, f := range r.Files {
		blocks = append(blocks, f.lines())
	}
	blocks = append(blocks, r.skippedLines(), r.buildLines())
	blocks = append(blocks, boundedDiffs(r.diffs())...)
	blocks = append(blocks, r.acceptLines())
	var text strings.Builder
	for i, block := range slices.DeleteFunc(blocks, func(lines []string) bool { return len(lines) == 0 }) {
		if i > 0 {
			text.WriteString("\n")
		}
		for _, line := range block {
			text.WriteString(visible(line) + "\n")
		}
	}
	_, err := io.WriteString(w, text.String())
	return err
}

// Compared returns the lines that say how the files compare with the commit alone. A build may explain the rest, so they have no verdict.
func (l *Ledger) Compared() (lines []string) {
	for _, a := range l.Accounts {
		if a.listing == nil {
			continue
		}
		if a.isUnsupported() {
			lines = append(lines, fmt.Sprintf("%s: a %s is unsupported, so only a build can explain it", quote(a.File.Name), a.Kind()))
			continue
		}
		lines = append(lines, fmt.Sprintf("%s: the commit accounts for %d of %s", quote(a.File.Name), len(a.listing.members)-len(a.left), words.Count(len(a.listing.members), "member")))
		names := map[reason][]string{}
		for _, p := range sortedKeys(a.left) {
			names[a.left[p].reason] = append(names[a.left[p].reason], quote(p))
		}
		for _, r := range []reason{changed, absent, metadata, undecided} {
			if len(names[r]) > 0 {
				lines = append(lines, fmt.Sprintf("  %s: %s", comparedAs[r], firstNames(names[r])))
			}
		}
	}
	return lines
}

var comparedAs = map[reason]string{
	changed: "not as in the commit", absent: "not in the commit", metadata: "metadata that the commit does not confirm", undecided: "not decided by this clone",
}

func firstNames(names []string) string {
	if more := len(names) - headNames; more > 0 {
		return fmt.Sprintf("%s, and %d more", strings.Join(names[:headNames], ", "), more)
	}
	return strings.Join(names, ", ")
}

// quote puts a name into quotes if it could be mistaken for several names, or for a part of the report.
func quote(name string) string {
	if strings.ContainsAny(name, " ,") {
		return printable.Quote(name)
	}
	return printable.Name(name)
}

// visible makes a line safe to print. It keeps tabs, because diffs have many.
func visible(line string) string { return strings.ReplaceAll(printable.Text(line), "\n", `\n`) }

func (r *Report) head() []string {
	accounted, accepted, remaining := 0, 0, 0
	var gravest []string
	for _, f := range r.Files {
		accounted += f.FromCommit + f.Metadata + f.Built + f.Accepted
		accepted += f.Accepted
		remaining += len(f.Remaining)
		if f.OtherCommit != "" {
			gravest = append(gravest, fmt.Sprintf("  %s: it names the commit %.12s, and not %.12s. To compare it with that commit, give --release %[2]s", quote(f.Name), f.OtherCommit, r.Commit))
		}
		gravest = append(gravest, f.gravest()...)
	}
	answer := "each file comes from the commit (" + words.Count(accounted, "file") + ")"
	switch {
	case r.Result == Contradicts:
		answer = "what was published is not what the commit says. Do not trust it"
	case r.Result == Accounted && accepted > 0:
		answer = fmt.Sprintf("each file comes from the commit, apart from the %d that you accept (%s)", accepted, words.Count(accounted, "file"))
	case r.Result == Unchecked && !slices.ContainsFunc(r.Files, (*File).differsBeyondLineEnds):
		answer = fmt.Sprintf("%d of %s differ only in their line ends, as after a checkout on Windows. No other file remains", remaining, words.Count(accounted+remaining, "file"))
	case r.Result == Unchecked && remaining > 0:
		answer = fmt.Sprintf("nothing accounts for %d of %s, which could hold anything. Trust the release only after you have read them", remaining, words.Count(accounted+remaining, "file"))
	case r.Result == Unchecked:
		answer = "the release may not behave as the commit does. Trust it only after you have checked these findings"
	}
	return append([]string{fmt.Sprintf("%s  %s, commit %.12s: %s", r.Result, quote(r.Release), r.Commit, answer)}, gravest...)
}

func (f *File) differsBeyondLineEnds() bool {
	return len(f.Findings) > 0 || slices.ContainsFunc(f.Remaining, func(m *Member) bool { return m.class != otherLineEnds })
}

// gravest returns the summary lines for a file: one for its first finding, and one for each class of unexplained
// members. It shortens long lists, but names every m4 macro.
func (f *File) gravest() (lines []string) {
	for c := contradicting; c <= otherLineEnds; c++ {
		var names []string
		more := 0
		for _, m := range f.Remaining {
			if m.class == c && (len(names) < headNames || m.isMacro()) {
				names = append(names, quote(m.Path))
			} else if m.class == c {
				more++
			}
		}
		if more > 0 {
			names = append(names, fmt.Sprintf("and %d more below", more))
		}
		if len(names) > 0 {
			lines = append(lines, fmt.Sprintf("  %s: %s: %s", quote(f.Name), c, strings.Join(names, ", ")))
		}
	}
	if len(f.Findings) == 0 {
		return lines
	}
	at := len(lines)
	if f.Findings[0].Result == Contradicts {
		at = 0
	}
	return slices.Insert(lines, at, fmt.Sprintf("  %s: %s", quote(f.Name), f.Findings[0].Why))
}

func (f *File) lines() []string {
	kind := f.Kind
	if f.Root != "" {
		kind += " of " + quote(f.Root)
	}
	lines := []string{fmt.Sprintf("%s (%s): %d from the commit, %d of metadata, %d built here, %d remaining", quote(f.Name), kind, f.FromCommit, f.Metadata, f.Built, len(f.Remaining))}
	if f.FromCommit+f.Metadata+f.Built+f.Accepted+len(f.Remaining) == 0 {
		lines[0] = fmt.Sprintf("%s (%s): no member was compared", quote(f.Name), kind)
	}
	if f.Accepted > 0 {
		lines[0] += fmt.Sprintf(", %d accepted by you", f.Accepted)
	}
	add := func(format string, args ...any) { lines = append(lines, fmt.Sprintf(format, args...)) }
	if f.Job != "" {
		add("  compared with %s of job %s", quote(f.Counterpart), f.Job)
	}
	for _, finding := range f.Findings {
		add("  %s: %s", finding.Result, finding.Why)
	}
	var otherEnds []string
	for i, m := range f.Remaining {
		if m.class == otherLineEnds {
			otherEnds = append(otherEnds, quote(m.Path))
			continue
		}
		if i == 0 || m.class != f.Remaining[i-1].class {
			add("  %s:", m.class)
		}
		add("    %s: %s", quote(m.Path), m.Why)
	}
	if len(otherEnds) > 0 {
		add("  %s: %s", otherLineEnds, strings.Join(otherEnds, ", "))
	}
	if len(f.LeftOut) > 0 {
		add("  left out: %s of the commit. Their choice was not checked", words.Count(len(f.LeftOut), "file"))
		lines = append(lines, byDirectory(f.leftOutBeside)...)
	}
	if others := len(f.LeftOut) - len(f.leftOutBeside); others > 0 {
		add("    %d in folders from which the archive has no file; --json names them", others)
	}
	if len(f.BuiltOnly) > 0 {
		add("  left out: %s that the job has generated", words.Count(len(f.BuiltOnly), "file"))
		lines = append(lines, byDirectory(f.BuiltOnly)...)
	}
	for _, note := range f.Notes {
		add("  note: %s", note)
	}
	return lines
}

func byDirectory(paths []string) (lines []string) {
	names := map[string][]string{}
	for _, p := range paths {
		names[path.Dir(p)] = append(names[path.Dir(p)], quote(path.Base(p)))
	}
	for _, dir := range sortedKeys(names) {
		lines = append(lines, fmt.Sprintf("    in %s: %s", quote(dir+"/"), strings.Join(names[dir], ", ")))
	}
	return lines
}

func (r *Report) skippedLines() (lines []string) {
	for _, s := range r.Skipped {
		lines = append(lines, fmt.Sprintf("skipped %s: %s", quote(s.Name), s.Why))
	}
	return lines
}

// acceptLines returns the lines with which a reader can accept the remaining members, below a heading that is a comment in her list.
func (r *Report) acceptLines() (lines []string) {
	for _, f := range r.Files {
		for _, m := range f.Remaining {
			if m.Acceptable {
				lines = append(lines, summed{m.Path, m.SHA256}.line())
			}
		}
	}
	if len(lines) == 0 || r.Result == Contradicts {
		return nil
	}
	return slices.Insert(lines, 0, "# After you have read a file, copy its line into a list, and give that list with --accept:")
}

// FileWarning must follow each advice to give --file.
const FileWarning = "With --file, each difference from a built archive of the same name gives status 1, also one that comes from other versions of your tools"

func (r *Report) buildLines() (lines []string) {
	b := r.Build
	if b.Obstacle != "" {
		lines = append(lines, "not built: "+b.Obstacle)
	}
	for i, f := range b.Failures {
		lines = append(lines, fmt.Sprintf("job %s failed: %s", f.Job, f.How))
		for _, line := range f.LogEnd {
			if i == 0 { // the others often fail for the same reason
				lines = append(lines, "  | "+line)
			}
		}
	}
	if len(b.Jobs) == 0 {
		return lines
	}
	switch b.Recipe {
	case Guessed:
		lines = append(lines, "note: the recipe is gavel's guess, and not the commit's. gavel init --write writes it, and --file runs it after your changes. "+FileWarning)
	case OfReader:
		lines = append(lines, "note: the recipe is your file, and not the commit's")
	}
	if b.OwnTools && r.Result != Accounted {
		lines = append(lines, "note: the jobs ran with this machine's own tools. --image SOURCE gives them others")
	}
	return lines
}

func (r *Report) diffs() (members []*Member) {
	for _, f := range r.Files {
		for _, m := range f.Remaining {
			if m.Diff != "" {
				members = append(members, m)
			}
		}
	}
	slices.SortStableFunc(members, func(a, b *Member) int { return cmp.Compare(a.class, b.class) })
	return members
}

// boundedDiffs returns the diffs that a terminal shows, and a line that counts the rest. Short diffs come through also after long ones,
// because a generated file of a few lines is the easiest to read.
func boundedDiffs(members []*Member) (blocks [][]string) {
	left, shortened := terminalDiffLines, 0
	for _, m := range members {
		all := strings.Count(m.Diff, "\n")
		shown := min(all, memberDiffLines)
		if shown < all && left < terminalDiffLines/2 || shown > left {
			shortened++
			continue
		}
		left -= shown
		block, whole := shortenLines(strings.SplitN(m.Diff, "\n", shown+1)[:shown])
		if more := all - shown; more > 0 {
			block = append(block, fmt.Sprintf("[and %s]", words.Count(more, "more line")))
		}
		if !whole || shown < all {
			shortened++
		}
		blocks = append(blocks, block)
	}
	if shortened > 0 {
		blocks = append(blocks, []string{fmt.Sprintf("not shown whole: the diffs of %s. --html FILE has all of them", words.Count(shortened, "file"))})
	}
	return blocks
}

// shortenLines cuts each line at lineRunes, and reports whether all lines are whole.
func shortenLines(lines []string) (_ []string, whole bool) {
	whole = true
	for i, line := range lines {
		if start := fmt.Sprintf("%.*s", lineRunes, line); len(start) < len(line) {
			lines[i] = fmt.Sprintf("%s[and %s]", start, words.Count(len(line)-len(start), "more byte"))
			whole = false
		}
	}
	return lines, whole
}

func (m *Member) diffLines() []string { return strings.Split(strings.TrimSuffix(m.Diff, "\n"), "\n") }
