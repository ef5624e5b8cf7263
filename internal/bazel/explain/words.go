package explain

import (
	"cmp"
	"fmt"
	"path"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
	"gavel/internal/display/words"
)

// These constants, and the constant Changed, are the possible reasons why an action ran again. They are values of the
// field Reason of gavelv1.Cause, which describes each.
const (
	New         = "new"
	Gone        = "gone"
	Failed      = "failed"
	Uncacheable = "uncacheable"
	Same        = "same"
	NotCompared = "not compared"
)

// excerpts shortens two values to the parts around their first difference.
func excerpts(before, after string) (string, string) {
	from := 0
	if max(len(before), len(after)) > maxValueBytes {
		for from < min(len(before), len(after)) && before[from] == after[from] {
			from++
		}
		from = max(0, from-valueLeadBytes)
	}
	cut := func(value string) string {
		if value = value[from:]; len(value) > maxValueBytes {
			value = value[:maxValueBytes] + "…"
		}
		if from > 0 {
			value = "…" + value
		}
		return strings.ToValidUTF8(value, "")
	}
	return cut(before), cut(after)
}

// withheld returns a change without its values.
func (c Change) withheld() Change {
	c.Withheld, c.Before, c.After = c.Before != "" || c.After != "", "", ""
	return c
}

// Proto returns a change as the protocol has it.
func (c Change) Proto() *gavelv1.Change {
	if over := len(c.Name) - maxNameBytes; over > 0 {
		c.Name = "…" + c.Name[over:]
	}
	return &gavelv1.Change{Kind: c.Kind, Name: strings.ToValidUTF8(c.Name, "\uFFFD"), How: c.How, Before: c.Before, After: c.After, Withheld: c.Withheld}
}

// Phrase returns a change as a clause, such as "variable CC changed from gcc to clang". It may have control characters.
func Phrase(c *gavelv1.Change) string { return phrase(c, !c.Withheld) }

func phrase(c *gavelv1.Change, values bool) string {
	subject, value := c.Kind+" "+c.Name, c.Before+c.After
	switch c.Kind {
	case File:
		subject = fileName(c.Name)
	case Property:
		subject = "platform " + subject
	case Setting:
		subject = "the " + c.Name
	case Argument:
		switch {
		case c.How == Reordered:
			return "the order of the arguments changed"
		case !values:
			subject = "an argument"
		case c.How == Changed:
			return "argument " + quote(c.Before) + " changed to " + quote(c.After)
		default:
			subject, values = "argument "+quote(value), false
		}
	}
	switch {
	case c.How == Added && values && value != "":
		return subject + " was added with the value " + quote(value)
	case c.How == Added, c.How == Removed, c.How == Reordered:
		return subject + " was " + c.How
	case !values || value == "":
		return subject + " changed"
	case c.Kind == File:
		return subject + " changed from " + c.Before + " to " + c.After
	}
	return subject + " changed from " + quote(c.Before) + " to " + quote(c.After)
}

// fileName formats a file's name for a sentence. It puts "file" before a bare name such as "in", which would otherwise
// read as a word.
func fileName(name string) string {
	switch {
	case name == "":
		return "further inputs"
	case !strings.ContainsAny(name, "./"):
		return "file " + name
	}
	return name
}

// Example returns the label of an action in a list of examples: its target and its output.
func Example(a *gavelv1.ExplainedAction) string {
	output := display.Name("", "", a.Output)
	if a.Target == "" || output == "" {
		return cmp.Or(a.Target, output, "an action")
	}
	return a.Target + " (" + path.Base(output) + ")"
}

// quote quotes a value that is empty or contains white space, so that it stays on one line and its end is visible.
func quote(value string) string {
	if value == "" || strings.ContainsAny(value, " \t\r\n") {
		return fmt.Sprintf("%q", value)
	}
	return value
}

// sentence returns the sentence that explains why the actions of c ran. It never includes the value of an environment
// variable, because people share screens.
func sentence(subject string, c *gavelv1.Cause) string {
	its, has := "their", "have"
	if c.Actions == 1 {
		its, has = "its", "has"
	}
	switch c.Reason {
	case New:
		return subject + " " + has + " no earlier run to compare with"
	case Gone:
		return subject + " ran again, but the store lacks the inputs that would show why"
	case Failed:
		return subject + " ran again because " + its + " earlier run failed"
	case Uncacheable:
		return subject + " ran again because " + its + " result must not be cached"
	case Same:
		return subject + " ran again although nothing changed" + cacheMissClause(c.CacheMiss)
	case NotCompared:
		return subject + " ran, but the search for the cause took too long. This does not affect " + its + " verification"
	}
	short := func(c *gavelv1.Change) string { return phrase(c, c.Kind == Argument && !c.Withheld) }
	first, others := c.Changes[0], uint32(len(c.Changes)-1)+c.MoreChanges
	subject += " ran again because "
	switch {
	case others == 0:
		return subject + short(first)
	case others > 1:
		return fmt.Sprintf("%s%s, and because of %d more changes", subject, short(first), others)
	case first.Kind == File && first.How == Changed && c.Changes[1].How == Changed:
		return subject + fileName(first.Name) + " and " + short(c.Changes[1])
	}
	return subject + short(first) + " and " + short(c.Changes[1])
}

// Phrases describes each of the first `limit` changes in a clause. If changes are left over, a last line counts them,
// as in "and 3 more changes". The argument `more` is added to that count.
func Phrases(changes []*gavelv1.Change, more uint32, limit int) (lines []string) {
	for _, c := range changes[:min(len(changes), limit)] {
		lines = append(lines, Phrase(c))
	}
	if more += uint32(len(changes) - len(lines)); more > 0 {
		lines = append(lines, "and "+words.Count(more, "more change"))
	}
	return lines
}

// OwnChanges returns lines that describe how a single action differs from its earlier run. It returns nil unless a
// cause affected the action indirectly, through other actions. The lines may contain control characters.
func OwnChanges(e *gavelv1.Explanation, limit int) []string {
	if !slices.ContainsFunc(e.Causes, func(c *gavelv1.Cause) bool { return c.Indirect > 0 }) {
		return nil
	}
	return Phrases(e.Changes, e.MoreChanges, limit)
}

// Details returns the lines that stand below the sentence of a cause, with at most limit changes. They may have
// control characters.
func Details(e *gavelv1.Explanation, c *gavelv1.Cause, limit int) []string {
	unsaid := slices.DeleteFunc(slices.Clone(c.Changes), func(x *gavelv1.Change) bool {
		return len(c.Changes) <= 2 && (x.Kind == Argument || x.Before+x.After == "")
	})
	lines := Phrases(unsaid, c.MoreChanges, limit)
	withheld := slices.ContainsFunc(c.Changes, (*gavelv1.Change).GetWithheld)
	_, step := display.Nouns(e.Invocation)
	switch {
	case c.Indirect > 0 && c.Indirect < c.Actions:
		lines = append(lines, fmt.Sprintf("The change reached %d directly, and %d through the outputs of other %ss.", c.Actions-c.Indirect, c.Indirect, step))
	case c.Reason == Same && e.Invocation == "":
		lines = append(lines, "gavel submit takes an earlier result only with --cache, and only if it was verified.")
	case c.Reason == Same && !ofJobs(e):
		lines = append(lines, "The cache no longer had the result, the result was not checked well enough, or Bazel did not ask the cache.")
	}
	if ofJobs(e) && ofRelease(e) {
		lines = append(lines, "A release runs each of its jobs again.")
	} else if ofJobs(e) {
		lines = append(lines, jobAdvice(c)...)
	}
	if withheld {
		lines = append(lines, "Only an account that can read both "+step+"s sees the values.")
	}
	return lines
}
