package published

import (
	"bytes"
	"cmp"
	"encoding/hex"
	"fmt"
	"path"
	"slices"
	"strings"
	"sync"

	"github.com/rogpeppe/go-internal/diff"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/display/words"
	"gavel/internal/published/archive"
	"gavel/internal/published/ecosystem"
)

// Report returns the final verdict on all published files. It reads an archive again if a diff needs its content.
func (l *Ledger) Report() (*Report, error) {
	r := &Report{Release: l.Release.Name, Commit: l.Release.Commit, Result: Accounted, Build: l.Build, Skipped: l.skipped}
	for _, a := range l.Accounts {
		f, err := l.judge(a)
		if err != nil {
			return nil, err
		}
		r.Files = append(r.Files, f)
	}
	slices.SortStableFunc(r.Files, func(a, b *File) int { return cmp.Compare(a.Result.rank(), b.Result.rank()) })
	r.Result = r.Files[0].Result
	return r, l.commit.err
}

func resultOf(o ecosystem.Outcome) Result {
	switch o {
	case ecosystem.Agrees:
		return Accounted
	case ecosystem.Contradicts:
		return Contradicts
	}
	return Unchecked
}

func (l *Ledger) judge(a *Account) (*File, error) {
	f := &File{Name: a.File.Name, Kind: a.Kind(), Result: Accounted, Remaining: []*Member{}}
	findings := a.findings
	switch {
	case a.listing == nil:
	case a.isUnsupported():
		why := "this format is unsupported, so gavel has compared no member with the commit. It passes only if a job makes the same members"
		findings = append(slices.Clone(findings), ecosystem.Verdict{Outcome: ecosystem.Unread, Why: why})
	default:
		findings = slices.Concat(findings, a.doubts(), a.built.missingCode(a.listing))
		if err := l.judgeMembers(a, f); err != nil {
			return nil, err
		}
		l.describe(a, f)
	}
	for _, v := range findings {
		if v.Outcome != ecosystem.Agrees {
			f.Findings = append(f.Findings, Finding{Result: resultOf(v.Outcome), Why: v.Why})
			f.worsen(resultOf(v.Outcome))
		}
	}
	slices.SortStableFunc(f.Findings, func(a, b Finding) int { return cmp.Compare(a.Result.rank(), b.Result.rank()) })
	return f, nil
}

func (l *Ledger) judgeMembers(a *Account, f *File) error {
	var remaining []string
	for _, p := range sortedKeys(a.listing.members) {
		_, written := a.listing.layout.Metadata[p]
		switch {
		case a.left[p] != nil && !a.built.clears(a.listing, p):
			remaining = append(remaining, p)
		case a.listing.members[p].Kind == archive.Directory:
		case a.left[p] != nil:
			f.Built++
		case written:
			f.Metadata++
		default:
			f.FromCommit++
		}
	}
	if err := a.listing.load(changedFirst(remaining, a.left)); err != nil {
		return err
	}
	j := judgement{Ledger: l, Account: a}
	listed := l.Accepted.paths()
	j.hook = sync.OnceValue(j.unrunHook)
	for _, p := range remaining {
		m := j.member(p)
		if m.Acceptable && l.Accepted.has(m, a.listing.top) {
			f.Accepted++
			continue
		}
		if m.Acceptable && (listed[p] || listed[path.Join(a.listing.top, p)]) {
			m.Why += ". Your list has this path with other bytes"
		}
		f.Remaining = append(f.Remaining, m)
		f.worsen(m.Result)
	}
	slices.SortStableFunc(f.Remaining, byGravity)
	return nil
}

// changedFirst returns the paths with those of new files last, because only a limited content can be loaded.
func changedFirst(paths []string, left map[string]*remainder) []string {
	isNew := func(p string) int {
		if left[p].reason == absent {
			return 1
		}
		return 0
	}
	return slices.SortedStableFunc(slices.Values(paths), func(a, b string) int { return isNew(a) - isNew(b) })
}

// side is the file against which a diff is shown.
type side struct {
	name string
	read func() ([]byte, bool)
	// executable is nil if there is no file with a mode.
	executable *bool
}

// nothing is the side for a file that neither the commit nor a job has.
var nothing = side{name: "nothing", read: func() ([]byte, bool) { return nil, true }}

// judgement decides the status of the unexplained members of one published file.
type judgement struct {
	*Ledger
	*Account
	hook func() string // caches unrunHook
}

// convicts reports whether a difference from the built file is a contradiction. The recipe must have made an archive of this name. It must
// also pin its tools, because other versions make other files, unless the reader has chosen it.
func (j judgement) convicts() bool {
	return j.MetByName() && (j.Build.Recipe == OfReader || j.Build.Recipe == OfCommit && j.built.pinned)
}

// rewrittenByDist matches the committed files that the command `make dist` usually rewrites. These are the translations
// (.po and .pot), which gettext merges, and ChangeLog, which a hook often generates.
var rewrittenByDist = lazyregexp.New(`(\.pot?|^ChangeLog)$`)

// member returns the report on the unexplained member p.
func (j judgement) member(p string) *Member {
	m, other := j.status(p)
	theirs := j.listing.members[p]
	if theirs.Kind == archive.File {
		m.SHA256 = hex.EncodeToString(theirs.SHA256[:])
		sameMode := other.executable == nil || j.listing.layout.IgnoresModes || !theirs.HasMode || theirs.Executable == *other.executable
		m.compare(j.listing, other, sameMode)
		m.Acceptable = m.Result == Unchecked && sameMode
		if j.lostBitOnWindows(p, m) {
			m.Result = Unchecked
			m.Why += ", as in each crate that was packed on Windows"
		}
	}
	if m.Result == Contradicts {
		m.class = contradicting
	}
	return m
}

// lostBitOnWindows reports whether a crate's member has only lost its execute bit, and perhaps changed its line ends. Windows has no
// such bit, so cargo then packs no executable file at all.
func (j judgement) lostBitOnWindows(p string, m *Member) bool {
	e := j.commit.files[j.listing.source(p)]
	if j.Kind() != "crate" || j.left[p].reason != changed || e == nil || !e.Executable {
		return false
	}
	isProgram := func(other archive.Member) bool { return other.Kind == archive.File && other.Executable }
	return (m.onlyLineEnds || e.SHA256 == j.listing.members[p].SHA256) && !slices.ContainsFunc(j.listing.archive.Members, isProgram)
}

// status returns the status of the unexplained member p, and the file with which its text is compared. It implements
// the table of statuses in docs/guides/PROJECTS.md.
func (j judgement) status(p string) (*Member, side) {
	r, built := j.left[p], j.built
	verdict := r.Verdict
	if built != nil && r.reason == metadata && built.judged[p].Outcome != 0 {
		verdict = built.judged[p]
	}
	m := &Member{Path: p, Result: resultOf(verdict.Outcome), Why: verdict.Why, class: notCompared}
	other := j.commitSide(r, verdict.Against)
	generated := built != nil && (built.made[built.pathOf(p)] != nil || r.reason == absent && built.members[built.pathOf(p)] != nil)
	switch {
	case r.reason == undecided:
	case r.reason == metadata:
		if built != nil && built.members[p] != nil && verdict.Against == "" {
			other = j.builtSide(p)
		}
	case generated:
		m.Result, m.class, other = Unchecked, builtOtherwise, j.builtSide(p)
		m.Why = fmt.Sprintf("it differs from the one that job %s has made", built.job)
		if j.convicts() {
			m.Result = Contradicts
		}
	case r.reason == changed && verdict.Against == "": // its kind, its target or its mode differs
		other = side{}
	case r.reason == changed:
		j.excuseRewriting(m, other)
	case built != nil:
		m.class, m.Why = notMade, fmt.Sprintf("%s, and job %s has not made it", m.Why, built.job)
		if j.convicts() {
			m.Result = Contradicts
		}
	case j.Exhausted:
		m.class, m.Why = notMade, m.Why+", and no job has made it"
	}
	return m, other
}

// excuseRewriting lowers the status of a changed file, if the commit's own way of packing may have changed it.
func (j judgement) excuseRewriting(m *Member, committed side) {
	theirs := j.listing.members[m.Path]
	switch {
	case j.convicts(), !j.listing.layout.IgnoresModes && theirs.HasMode && theirs.Executable != *committed.executable:
	case j.IsMakeDist() && rewrittenByDist.MatchString(m.Path):
		m.Result = Unchecked
		m.Why += ". make dist may rewrite such a file"
		if m.Path == "ChangeLog" {
			m.class = rewritten
		}
	case j.hook() != "":
		m.Result = Unchecked
		m.class = rewritten
		m.Why += fmt.Sprintf(". The commit's %s may rewrite files for a release, and it has not run here", quote(j.hook()))
	}
}

// commitSide returns the commit's file at the path `against`, or nothing if that path is empty.
func (j judgement) commitSide(r *remainder, against string) side {
	if against == "" {
		return nothing
	}
	s := side{name: "commit/" + against, read: func() ([]byte, bool) { return j.commit.Read(against) }}
	if r.exported != nil {
		s.read = func() ([]byte, bool) { return r.exported, true }
	}
	if e := j.commit.files[against]; e != nil && r.reason != metadata { // a tool chooses the mode of metadata
		s.executable = &e.Executable
	}
	return s
}

func (j judgement) builtSide(p string) side {
	s := side{name: "built/" + p, read: func() ([]byte, bool) { return j.built.content(j.built.pathOf(p)) }}
	if ours := j.built.members[j.built.pathOf(p)]; ours != nil && ours.Kind == archive.File && ours.HasMode {
		s.executable = &ours.Executable
	}
	return s
}

// compare adds the diff between a regular member and its other side. If only the line ends differ, that is no contradiction.
func (m *Member) compare(published *listing, other side, sameMode bool) {
	if other.read == nil {
		return
	}
	theirs, loaded := published.content(m.Path)
	ours, ok := other.read()
	m.isNew = other.name == nothing.name
	switch {
	case !loaded || !ok:
		m.Why += ". Gavel shows no diff, because one side is too large, damaged or no file"
	case bytes.IndexByte(theirs, 0) >= 0 || bytes.IndexByte(ours, 0) >= 0:
		m.Why += fmt.Sprintf(". It is binary, and has %s", words.Count(len(theirs), "byte"))
	case bytes.Equal(theirs, ours) && len(ours) > 0:
		m.Why += ". Its bytes are the same"
	case !m.isNew && len(ours) > 0 && bytes.Equal(withLF(theirs), withLF(ours)):
		m.Why = "only its line ends differ from " + quote(other.name)
		m.onlyLineEnds = true
		if sameMode {
			m.Result = Unchecked
			m.class = otherLineEnds
		}
	case m.isNew:
		m.Diff = asNew(quote("published/"+m.Path), string(theirs))
	default:
		m.Diff = m.unified(other.name, ours, theirs)
	}
	if !sameMode {
		m.Why += ". Its execute bit differs"
	}
}

// asNew returns the diff that adds a whole file. It needs no list of lines, which would take far more memory than the text.
func asNew(name, text string) string {
	if text == "" {
		return ""
	}
	body, endsLine := strings.CutSuffix(text, "\n")
	unified := fmt.Sprintf("--- %s\n+++ %s\n@@ -0,0 +1,%d @@\n+%s\n", nothing.name, name, strings.Count(body, "\n")+1, strings.ReplaceAll(body, "\n", "\n+"))
	if !endsLine {
		unified += "\\ No newline at end of file\n"
	}
	return unified
}

func withLF(text []byte) []byte { return bytes.ReplaceAll(text, []byte("\r\n"), []byte("\n")) }

// unified returns the diff of two texts. If only one of them has CRLF, it leaves that out, so that the real changes can be seen.
func (m *Member) unified(otherName string, ours, theirs []byte) string {
	crlf := []byte("\r\n")
	if bytes.Contains(ours, crlf) != bytes.Contains(theirs, crlf) {
		m.Why += ". Its line ends differ too, which the diff leaves out"
		ours = withLF(ours)
		theirs = withLF(theirs)
	}
	_, text, _ := bytes.Cut(diff.Diff(quote(otherName), ours, quote("published/"+m.Path), theirs), []byte("\n")) // the first line repeats the names
	return string(text)
}

// byGravity orders members by severity: first by class, and then by directory. Within a class, m4 macros come first,
// because the configure script is generated from them.
func byGravity(a, b *Member) int {
	order := func(m *Member) int {
		if m.isMacro() {
			return 0
		}
		return 1
	}
	return cmp.Or(cmp.Compare(a.class, b.class), cmp.Compare(order(a), order(b)), cmp.Compare(path.Dir(a.Path), path.Dir(b.Path)))
}

func (m *Member) isMacro() bool {
	return path.Ext(m.Path) == ".m4" && path.Base(m.Path) != "aclocal.m4"
}

// describe adds information to f that does not affect its result, such as notes and the commit's files that the archive
// omits.
func (l *Ledger) describe(a *Account, f *File) {
	listed := a.listing
	if a.built != nil {
		f.Job, f.Counterpart = a.built.job, a.built.name
	}
	if listed.archive == nil {
		if len(f.Remaining) > 0 && (checksumName.MatchString(listed.name) || signatureSuffix.MatchString(listed.name)) {
			f.Notes = append(f.Notes, "gavel skips checksums only in a folder, and only if they all match files there. It skips a signature only beside its file")
		}
		return
	}
	f.Top, f.Root, f.Notes = listed.top, listed.layout.Root, slices.Clone(listed.layout.Notes)
	f.OtherCommit = listed.layout.OtherCommit
	f.LeftOut, f.leftOutBeside = l.commit.leftOut(listed)
	writable := 0
	for _, m := range listed.archive.Members {
		if m.WorldWritable {
			writable++
		}
	}
	if writable > 0 {
		f.Notes = append(f.Notes, "the modes of "+words.Count(writable, "member")+" let every user write")
	}
	if a.built == nil {
		return
	}
	if a.built.top != listed.top {
		f.Notes = append(f.Notes, fmt.Sprintf("its top folder is %q, and that of the built archive %q", listed.top, a.built.top))
	}
	for _, p := range a.built.paths {
		if listed.members[p] == nil && a.built.made[p] != nil {
			f.BuiltOnly = append(f.BuiltOnly, p)
		}
	}
}
