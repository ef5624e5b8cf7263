package check

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"gavel/internal/assurance"
	"gavel/internal/base/plural"
	"gavel/internal/base/printable"
	"gavel/internal/proof/checkfailure"
	"gavel/internal/proof/headline"
	"gavel/verify/dossier"
)

// Headline returns the outcome, such as "verified", that precedes the file's name in the first line of a report.
func (r *Report) Headline() string {
	switch {
	case r.Partial():
		return headline.NotVerified + " as a whole"
	case !r.Genuine():
		return headline.NotVerified
	case !r.Verified():
		return checkfailure.ShortfallOf(r, r.Failures[0]).Refusal()
	}
	return headline.Facts{
		Bar: r.bar, TrialAllowed: r.trialAllowed, Doubt: r.firstDoubt(), Unnamed: r.Farm != nil && !r.Farm.Named, SHA256: r.SHA256,
		Count: r.Count, InRelease: r.InRelease, Uncompared: !r.Compared, OfClaim: r.claimCaveats(),
	}.String()
}

// claimCaveats says how the claim about a file falls short of "this job of the commit has made it".
func (r *Report) claimCaveats() (caveats []string) {
	by := r.MadeBy
	if by == nil {
		if r.Compared && r.Release == nil {
			return []string{headline.RequestersCommand}
		}
		return nil
	}
	if by.renamed {
		caveats = append(caveats, fmt.Sprintf("only as %s of job %s", shown(by.Output), shown(by.Job)))
	}
	for _, image := range by.UnpinnedImages {
		caveats = append(caveats, fmt.Sprintf("the commit does not pin its image %.19s", image))
	}
	if by.RequestersPackages {
		caveats = append(caveats, headline.RequestersPackages)
	}
	return caveats
}

// Brief returns a report's summary and its first failures. If the evidence is bad, it omits the lines about the steps.
func (r *Report) Brief(name string) string {
	var b strings.Builder
	if r.SHA256 == "" {
		fmt.Fprintf(&b, "%s: %s\n", r.Headline(), shown(name)) // a release's folder has no digest
	} else {
		fmt.Fprintf(&b, "%s: %s (sha256:%s)\n", r.Headline(), shown(name), r.SHA256)
	}
	if r.Weakest != nil && r.Release != nil {
		b.WriteString(r.releaseLines())
	} else if r.Weakest != nil {
		fmt.Fprintf(&b, "count: %s\nfrom: %s\nsteps: %s\n", r.Counted(), quoteIfUnprintable(r.origin()), quoteIfUnprintable(r.work()))
		if names := r.dissenterNames(); names != "" {
			b.WriteString("dissent: " + quoteIfUnprintable(names) + " got another result\n")
		}
		fmt.Fprintf(&b, "command: %s\nlog: %s\nfarm: %s\n", r.last.briefCommand(), r.logged(), quoteIfUnprintable(r.trusted()))
	}
	if len(r.Revoked) > 0 && r.Genuine() {
		b.WriteString("note: " + quoteIfUnprintable(joinFirstFew(r.Revoked, "; ")) + "\n")
	}
	if r.InRelease && r.Genuine() {
		b.WriteString("note: " + AsRelease + "\n")
	}
	failures := r.Failures
	if more := len(failures) - maxBriefFailures; more > 0 {
		failures = append(failures[:maxBriefFailures:maxBriefFailures], fmt.Sprintf("and %d more; -v lists them", more))
	}
	section(&b, "FAILED", failures, func(s string) string { return s })
	return b.String()
}

// countSources returns a phrase with the number of source files. Files of a .git directory, which count as sources if
// there is no commit to compare with, get a separate number.
func (r *Report) countSources() string {
	ofGit := 0
	for _, source := range r.Sources {
		if inGit(source.Path) {
			ofGit++
		}
	}
	text := plural.Count(len(r.Sources)-ofGit, "source file")
	if ofGit > 0 {
		text += " and " + plural.Count(ofGit, "file") + " of .git"
	}
	return text
}

func (r *Report) origin() string {
	var parts []string
	sources := r.countSources()
	if by := r.MadeBy; by != nil {
		parts = append(parts, fmt.Sprintf("job %s of %s", shown(by.Job), shown(by.File)))
	}
	switch {
	case r.byRecipe():
		parts = append(parts, r.describeRecipe())
	case r.Compared && r.Rewritten > 0:
		parts = append(parts, fmt.Sprintf("%s of commit %.12s (%d with CRLF or from Git LFS)", sources, r.Commit, r.Rewritten))
	case r.Compared:
		parts = append(parts, fmt.Sprintf("%s of commit %.12s", sources, r.Commit))
	case r.Commit != "":
		parts = append(parts, fmt.Sprintf("%s, said to be of commit %.12s but not compared with it", sources, r.Commit))
	default:
		parts = append(parts, sources+", not compared with a commit")
	}
	if n := len(r.LeftOut); n > 0 {
		parts = append(parts, fmt.Sprintf("%s of the commit left out, such as %s", plural.Count(n, "file"), shown(r.LeftOut[0])))
	}
	switch {
	case len(r.GitLacks) > 0:
		parts = append(parts, "a .git without your clone's tags "+joinFirstFew(r.GitLacks, ", "))
	case r.otherHistory:
		parts = append(parts, "a .git with another part of the history than your clone has")
	case len(r.Git) > 0:
		parts = append(parts, "a .git that matches your clone")
	}
	if n := len(r.Packages); n > 0 && r.MadeBy != nil {
		parts = append(parts, plural.Count(n, "package")+" as the evidence lists them")
	} else if n > 0 {
		parts = append(parts, plural.Count(n, "package"))
	}
	if len(r.Images) == 1 {
		parts = append(parts, fmt.Sprintf("image %.19s", r.Images[0]))
	} else if len(r.Images) > 1 {
		parts = append(parts, plural.Count(len(r.Images), "image"))
	}
	if r.OwnTools {
		parts = append(parts, "the workers' own tools")
	}
	if n := len(r.ToolInputs); n > 0 {
		parts = append(parts, plural.Count(n, "input")+" of the build tool, trusted by path, such as "+shown(r.ToolInputs[0].Path))
	}
	if n := len(r.Pinned); n > 0 {
		parts = append(parts, plural.Count(n, "input")+" that your policy pins")
	}
	if n := len(r.Unexplained); n > 0 {
		parts = append(parts, plural.Count(n, "input")+" UNEXPLAINED")
	}
	if r.Job != nil {
		parts = append(parts, r.Job.describe(r.Commit))
	}
	return strings.Join(parts, "; ")
}

func (r *Report) work() string {
	var inputless []string
	weak := 0
	for i := range r.Steps {
		s := &r.Steps[i]
		if s.NoInputs {
			inputless = append(inputless, s.name)
		}
		if strength(s.Assurance) == 0 {
			weak++
		}
	}
	line := fmt.Sprintf("%d, whose commands %s chose; the weakest is %s, %s", len(r.Steps), r.accounts(), r.Weakest.name, r.Weakest.checked())
	if r.byRecipe() && r.Genuine() {
		line = fmt.Sprintf("%d, whose commands come from the commit, requested by %s", len(r.Steps), cmp.Or(r.Release.CIJob, r.accounts()))
	} else if r.byRecipe() {
		line = fmt.Sprintf("%d, which %s requested", len(r.Steps), r.accounts())
	}
	if weak == 2 {
		line += ", and 1 more is as weak"
	} else if weak > 2 {
		line += fmt.Sprintf(", and %d more are as weak", weak-1)
	}
	if len(inputless) > 0 {
		line += "; without inputs: " + joinFirstFew(inputless, ", ")
	}
	return line
}

// Chosen returns a sentence that says which accounts chose the commands of a verified file.
func (r *Report) Chosen() string { return "T" + r.accounts()[1:] + " chose the commands." }

// accounts names the accounts that ordered the steps, beginning with the last step's account.
func (r *Report) accounts() string {
	var names []string
	seen := map[string]bool{}
	for i := len(r.Steps) - 1; i >= 0; i-- {
		if s := &r.Steps[i]; !seen[s.AccountID] {
			seen[s.AccountID], names = true, append(names, s.account())
		}
	}
	if len(names) == 1 {
		return "the account " + names[0]
	}
	return "the accounts " + joinFirstFew(names, " and ")
}

func (s *Step) account() string { return fmt.Sprintf("%s (%.12s)", quoted(s.Account), s.AccountID) }

// withheldCommand stands in a report for the command with this digest.
func withheldCommand(digest string) string { return "(withheld, sha256:" + digest + ")" }

func (s *Step) command() string {
	if s.Withheld != "" {
		return withheldCommand(s.Withheld)
	}
	var words []string
	if s.Directory != "" {
		words = append(words, "cd", quoteArgument(s.Directory), "&&")
	}
	for _, v := range s.Environment {
		name, value, _ := strings.Cut(v, "=")
		words = append(words, quoteArgument(name)+"="+quoteArgument(value))
	}
	return strings.Join(append(words, CommandLine(s.Arguments)), " ")
}

// CommandLine returns a command as a report prints it.
func CommandLine(arguments []string) string {
	words := make([]string, len(arguments))
	for i, argument := range arguments {
		words[i] = quoteArgument(argument)
	}
	return strings.Join(words, " ")
}

// briefCommand returns the command, or a note that it is too long. It never truncates, because the omitted part could change the meaning.
func (s *Step) briefCommand() string {
	if line := s.command(); len(line) <= maxBriefCommandBytes {
		return line
	}
	return fmt.Sprintf("too long for this line (%s and %s); -v shows it", plural.Count(len(s.Arguments), "word"), plural.Count(len(s.Environment), "variable"))
}

// quoteArgument quotes an argument if it is empty or contains a space or a quote. It never shortens the argument.
func quoteArgument(text string) string {
	if text == "" || strings.ContainsAny(text, ` "`) {
		return printable.Quote(text)
	}
	return quoteIfUnprintable(text)
}

func (s *Step) checked() string {
	if err := unconfirmed(s.Assurance); errors.Is(err, assurance.ErrNarrowed) {
		return headline.Narrowed.String() + s.drawnAmong()
	} else if err != nil {
		return headline.Of(err).String()
	}
	return assurance.ReproducedBy(s.Confirmations) + s.drawnAmong()
}

// drawnAmong returns a phrase such as " among 3 of 8 parties", which says from how many parties the step's machines were
// drawn. It returns "" if they were drawn from the whole pool.
func (s *Step) drawnAmong() string {
	d := s.Assurance.Draw
	if d.Others+1 >= d.Parties {
		return ""
	}
	return fmt.Sprintf(" among %d of %d parties", d.Others+1, d.Parties)
}

func (r *Report) logged() string {
	l := r.Log
	line := fmt.Sprintf("has %s, signed by %s", plural.Count(l.Builds, "build"), plural.Count(l.Cosigners, "coordinator"))
	if l.Witnesses > 0 {
		line += fmt.Sprintf(" and %d of your witnesses", l.Witnesses)
	}
	if l.StatusAt.IsZero() {
		return line + "; the list of withdrawals has no date"
	}
	return line + "; withdrawals are known up to " + l.StatusAt.Format(time.RFC3339)
}

// whoAccepts returns "the commit accepts" or "you accept", for a message about the farm's recovery.
func (r *Report) whoAccepts() string {
	if r.Release != nil && slices.Contains(r.Release.Recoveries, r.Farm.Recovery) {
		return "the commit accepts"
	}
	return "you accept"
}

func (r *Report) trusted() string {
	f := r.Farm
	line := quoted(f.Name)
	if f.Simulated {
		line += " (SIMULATED on one machine)"
	}
	if f.Recovery != "" {
		line += fmt.Sprintf(" (RECOVERED: %s recovery %.12s, which kept the log up to %s)", r.whoAccepts(), f.Recovery, f.KeptUntil.Format(time.RFC3339))
	}
	if r.Release != nil && r.Release.FarmByCommit {
		return fmt.Sprintf("%s, cluster %.12s, which the commit names", line, f.Cluster)
	}
	if f.Named {
		return fmt.Sprintf("%s, cluster %.12s, which you named", line, f.Cluster)
	}
	return fmt.Sprintf("%s, named only by the proof itself; if you trust that farm, give --cluster %s", line, f.Cluster)
}

// String returns the details that Brief leaves out.
func (r *Report) String() string {
	var b strings.Builder
	same := func(s string) string { return s }
	leaf := func(l Leaf) string { return shown(l.Path) + " sha256:" + l.SHA256 }
	sources := "sources, not compared with a commit"
	if r.Compared {
		sources = "sources, of commit " + r.Commit
	}
	section(&b, "also FAILED", r.Failures[min(len(r.Failures), maxBriefFailures):], same)
	section(&b, "steps", r.Steps, func(s Step) string { return s.describe(r.Release != nil) })
	section(&b, sources, r.Sources, leaf)
	section(&b, "files of the commit that were not inputs of any step", r.LeftOut, shown)
	section(&b, "files of .git, which match your clone", r.Git, leaf)
	section(&b, "inputs that your policy pins", r.Pinned, leaf)
	section(&b, "packages", r.Packages, func(d dossier.Dependency) string { return shown(d.URL) + " sha256:" + d.SHA256 })
	section(&b, "images", r.Images, same)
	section(&b, "inputs of the build tool, trusted by path", r.ToolInputs, leaf)
	section(&b, "inputs that are not explained", r.Unexplained, leaf)
	section(&b, "empty inputs", r.Empty, func(l Leaf) string { return shown(l.Path) })
	section(&b, "not proven", r.NotProven, same)
	return b.String()
}

// describe returns a step's line in a report.
func (s *Step) describe(ofRelease bool) string {
	checked := s.checked()
	if ofRelease && strength(s.Assurance) > 0 {
		checked = "confirmed by " + plural.Count(s.Confirmations, "other worker") + s.drawnAmong()
	}
	line := fmt.Sprintf("%s by %s for %s, %s", s.name, quoted(s.Worker), s.account(), checked)
	if s.NoInputs {
		line += ", without inputs"
	}
	if len(s.Dissenters) > 0 {
		line += ", against " + joinFirstFew(s.Dissenters, " and ")
	}
	return line + ": " + s.command()
}

func section[T any](b *strings.Builder, title string, items []T, line func(T) string) {
	if len(items) > 0 {
		b.WriteString(title + ":\n")
	}
	for _, item := range items {
		b.WriteString("  - " + quoteIfUnprintable(line(item)) + "\n")
	}
}

// joinFirstFew joins the first three items, and says how many more there are.
func joinFirstFew(items []string, between string) string {
	if more := len(items) - 3; more > 0 {
		return strings.Join(items[:3], between) + between + strconv.Itoa(more) + " more"
	}
	return strings.Join(items, between)
}

func quoted(text string) string {
	if len(text) > maxShownBytes {
		return printable.Quote(text[:maxShownBytes]) + "…"
	}
	return printable.Quote(text)
}

// shown returns untrusted text for printing. The text is quoted only if it is long or could control a terminal.
func shown(text string) string {
	if len(text) > maxShownBytes {
		return quoted(text)
	}
	return quoteIfUnprintable(text)
}

// quoteIfUnprintable quotes a line if it has characters that could control a terminal or start a new line.
func quoteIfUnprintable(line string) string { return printable.Phrase(line) }
