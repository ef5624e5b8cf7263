package webreport

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"gavel/internal/proof/check"
)

// byGravity lists the outcomes of a check from the best to the worst.
var byGravity = []Ending{Genuine, Unconfirmed, Unknown, Failed, Rejected, Tampered}

// maxNamed limits how many files an answer's lines name for one finding. The full report names all of them.
const maxNamed = 12

// worstFirst is a comparison that sorts answers from the worst outcome to the best. Answers with the same outcome are
// sorted by their count of machines.
func worstFirst(a, b *Answer) int {
	graver := slices.Index(byGravity, b.Ending) - slices.Index(byGravity, a.Ending)
	if graver != 0 || a.count == nil || b.count == nil {
		return graver
	}
	return cmp.Or(a.count.Machines-b.count.Machines, a.count.Operators-b.count.Operators)
}

// worst combines one or more answers into one. The result is the worst answer, extended by summary lines and by the
// reports of all answers.
func worst(answers []*Answer) *Answer {
	if len(answers) == 1 {
		return answers[0]
	}
	slices.SortStableFunc(answers, worstFirst)
	a := *answers[0]
	a.Lines = slices.Clone(a.Lines)
	a.say("The page made %d checks, and none ended worse than that of %s:", len(answers), a.Subject)
	var report strings.Builder
	for i, one := range answers {
		line := one.Subject + ": " + one.Title
		if one.count != nil {
			line += fmt.Sprintf("; %v", one.count)
		}
		if i < maxNamed {
			a.say("%s.", line)
		}
		report.WriteString(line + "\n" + one.Report)
	}
	if more := len(answers) - maxNamed; more > 0 {
		a.say("The full report has %d more.", more)
	}
	a.Report = report.String()
	return &a
}

// joinNames joins the first maxNamed names for a line of an answer, and counts the rest. The names are untrusted, and are
// quoted if necessary.
func joinNames(names []string) string {
	var shown []string
	for _, name := range names[:min(len(names), maxNamed)] {
		shown = append(shown, check.Shown(name))
	}
	if more := len(names) - maxNamed; more > 0 {
		shown = append(shown, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(shown, ", ")
}
