package fetchproof

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"strings"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/ui"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/display/words"
	"gavel/internal/proof/check"
	"gavel/internal/proof/headline"
	"gavel/internal/proof/requirement"
	"gavel/verify/dossier"
)

// Show prints a report, and returns an error if the file is not verified.
func Show(t *cli.Terminal, name string, r *check.Report, verbose, asJSON bool) (err error) {
	switch {
	case asJSON:
		err = t.JSON(r)
	case cli.IsTerminal(t.Out):
		if verbose {
			t.Print("%s%s", r.Brief(name), r.String())
		}
		return ofFile(name, r).print(t, verbose)
	case verbose: // the report has escaped its texts
		_, err = fmt.Fprint(t.Out, r.Brief(name), r)
	default:
		_, err = fmt.Fprint(t.Out, r.Brief(name))
	}
	if err != nil {
		return err
	}
	if r.Partial() {
		return &cli.Exit{Code: client.ExitFailed, Err: fmt.Errorf("%s: %s", r.Headline(), r.Failures[0])}
	}
	return NotVerified(r.Verdict(), r.Failures)
}

// Bundle is the result of checking a file against one attestation.
type Bundle struct {
	*dossier.Report
	Request *dossier.Request
	// Name is the file's name as the user gave it.
	Name string
	// Opened lists those entries of Report.Proven that the attestation alone does not prove. They were checked with the
	// extra files or the clone that the user gave with --open or --source.
	Opened []string
}

// Show prints the report, and returns an error if the file is not verified.
func (b *Bundle) Show(t *cli.Terminal, verbose, asJSON bool) error {
	if asJSON {
		if err := json.NewEncoder(t.Out).Encode(b.Report); err != nil {
			return err
		}
		return NotVerified(b.Verdict(), b.Failures)
	}
	if verbose || !cli.IsTerminal(t.Out) {
		t.Print("%s: %s\n%s", b.Headline(), b.Name, b.Report)
	}
	if cli.IsTerminal(t.Out) {
		return b.brief().print(t, verbose)
	}
	return NotVerified(b.Verdict(), b.Failures)
}

// NotVerified returns the error that ends a check with the status of its verdict, or nil if there are no failures.
func NotVerified(v requirement.Verdict, failures []string) error {
	if len(failures) == 0 {
		return nil
	}
	return &cli.Exit{Code: v.Status(), Err: fmt.Errorf("%s: %s", headline.NotVerified, failures[0])}
}

// brief is the short form of a check's report, for a terminal.
type brief struct {
	headline, name string
	facts          [][2]string // a label and its text
	verdict        requirement.Verdict
	failures       []string
	// genuine is true if the evidence is valid and the only failure is that the build itself failed.
	genuine bool
	// partial is true if the only fault of a release's folder is that files are missing, or that it has extra files.
	partial bool
	// disputed is true if the workers that built a release did not all agree.
	disputed bool
}

// shownFailures limits the failures that the short report lists, so that it fits on one screen.
const shownFailures = 3

func (b *brief) add(label, format string, args ...any) {
	b.facts = append(b.facts, [2]string{label, fmt.Sprintf(format, args...)})
}

// ofFile returns the short report for a file. It takes its facts from the labelled lines of r.Brief.
func ofFile(name string, r *check.Report) *brief {
	b := &brief{headline: r.Headline(), name: name, verdict: r.Verdict(), failures: r.Failures, genuine: r.OfFailedBuild(), partial: r.Partial()}
	b.disputed = r.Release != nil && len(r.Release.Dissent) > 0
	for _, line := range strings.Split(r.Brief(name), "\n")[1:] {
		label, text, ok := strings.Cut(line, ": ")
		if !ok {
			break // the failures follow
		}
		b.add(label, "%s", text)
	}
	if r.Lacks != "" && r.Verified() {
		b.add("note", "%s", r.Lacks)
	}
	b.explainEmpty(r.SHA256)
	return b
}

// explainEmpty adds a note if the checked file is empty, to explain why the result is not shown in green. sum is the
// file's SHA-256.
func (b *brief) explainEmpty(sum string) {
	if len(b.failures) > 0 || sum != fmt.Sprintf("%x", sha256.Sum256(nil)) {
		return
	}
	b.add("note", "all empty files are equal, and a download that broke off may be empty too")
}

func (b *Bundle) brief() *brief {
	out, a := &brief{headline: b.Headline(), name: b.Name, verdict: b.Verdict(), failures: b.Failures}, b.Assurance
	out.genuine = len(b.Failures) == 1 && b.Level == "FAILED" && a != nil && a.Failed && b.Violations == nil
	if !b.Genuine() || a == nil {
		return out
	}
	out.add("count", "%s", b.Counted())
	switch {
	case a.OwnTools:
		out.add("build", "%s, with the workers' own tools and no image", client.ShortID(b.Build))
	case a.Image != "":
		out.add("build", "%s, in the image %.19s", client.ShortID(b.Build), a.Image)
	}
	if b.Account != "" {
		out.add("command", "chosen by the account %q", b.Account)
	}
	if b.Log != nil {
		out.add("log", "has the build, signed by %s", words.Count(len(b.Log.Cosigners), "coordinator"))
	}
	if b.Request.Key != "" {
		out.add("key", "%s has signed the attestation", b.Request.Key)
	}
	switch {
	case b.Cluster == "" || b.Request.Alone:
	case b.FarmNamed:
		out.add("farm", "cluster %.12s, which you named", b.Cluster)
	case b.Simulated: // a trial farm passes only for its owner
		out.add("farm", "not checked. If this is your farm, give its directory with --farm")
	default:
		out.add("farm", "not checked. If this is your farm, give --cluster %s", b.Cluster)
	}
	if b.Request.Policy != "" {
		out.add("policy", "all rules of %s are met", strings.Join(append([]string{b.Request.Policy}, b.Request.MorePolicies...), " and "))
	}
	for _, fact := range b.Opened {
		out.add("proven", "%s", fact)
	}
	if b.Simulated && b.Verified() {
		out.add("note", "all workers ran on one machine, so they are no independent check")
	}
	if b.Guessable {
		out.add("note", "the command wrote no output, so building it again proves little")
	}
	if a.Lacks != "" && b.Verified() {
		out.add("note", "%s", a.Lacks)
	}
	out.explainEmpty(b.SHA256)
	return out
}

// digests matches the SHA-256 digests in a message, and captures their first 12 digits for abbreviation. It skips a
// digest before a double quote, because that is part of a line to be copied into a policy.
var digests = lazyregexp.New(`\b([0-9a-f]{12})[0-9a-f]{52}([^\w"]|$)`)

// colour returns the colour of the headline. It is green only for a non-empty file that other machines reproduced, and
// whose evidence is complete.
func (b *brief) colour() string {
	switch {
	case b.verdict == requirement.Failed && !b.genuine && !b.partial:
		return cli.Red
	case b.headline == headline.Verified && !b.disputed:
		return cli.Green
	}
	return cli.Yellow
}

// print prints the short report: the result first, then the facts and failures. It returns an error if the file is not
// verified.
func (b *brief) print(t *cli.Terminal, verbose bool) error {
	outcome := b.headline
	if b.genuine {
		outcome += ", because the build failed"
	}
	t.Print("%s: %s", t.Paint(b.colour(), outcome), b.name)
	lines := ui.NewTable("", "")
	for _, fact := range b.facts {
		lines.Row(ui.Cell{Text: fact[0], Colour: cli.Dim}, fact[1])
	}
	for _, failure := range b.failures[:min(len(b.failures), shownFailures)] {
		lines.Row(ui.Cell{Text: "error", Colour: b.colour()}, digests.ReplaceAllString(failure, "$1…$2"))
	}
	if more := len(b.failures) - shownFailures; more > 0 {
		lines.Row("", fmt.Sprintf("and %d more", more))
	}
	if err := lines.Print(t); err != nil {
		return err
	}
	if !verbose {
		t.Print("%s", t.Paint(cli.Dim, "-v lists every check, and what is not proven."))
	}
	if len(b.failures) > 0 && cli.IsTerminal(t.Err) {
		return &cli.Exit{Code: b.verdict.Status()} // the error is on the screen already
	}
	return NotVerified(b.verdict, b.failures)
}
