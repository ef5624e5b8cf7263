package origin

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"gavel/internal/proof/check"
)

// byGravity lists the endings from the best to the worst.
var byGravity = []Ending{Genuine, Unconfirmed, Unknown, Failed, Rejected, Tampered}

// maxNamed is how many files the lines of an answer name for one finding. The report names all.
const maxNamed = 12

// worstFirst orders answers by their endings, and those with equal endings by their counts.
func worstFirst(a, b *Answer) int {
	graver := slices.Index(byGravity, b.Ending) - slices.Index(byGravity, a.Ending)
	if graver != 0 || a.count == nil || b.count == nil {
		return graver
	}
	return cmp.Or(a.count.Machines-b.count.Machines, a.count.Operators-b.count.Operators)
}

// worst returns the worst of one or more answers, with a line and a report for each.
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

// listed returns the first of some untrusted names, for a line of an answer.
func listed(names []string) string {
	var shown []string
	for _, name := range names[:min(len(names), maxNamed)] {
		shown = append(shown, check.Shown(name))
	}
	if more := len(names) - maxNamed; more > 0 {
		shown = append(shown, fmt.Sprintf("and %d more", more))
	}
	return strings.Join(shown, ", ")
}
