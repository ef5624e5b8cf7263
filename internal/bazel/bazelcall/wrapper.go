package bazelcall

import (
	"bytes"
	"context"
	"io"
	"os"
	"slices"
	"strings"

	"gavel/internal/bazel/resultcheck"
)

// The bazel of the PATH may be a wrapper that adds options, such as tools/bazel under Bazelisk. Some wrappers add them to
// queries too, and some only to the commands that build.

// wrappersOptions returns the options that the build got on its command line, although gavel has not passed them.
func (b *Bazel) wrappersOptions(e *Events) []option {
	passed := b.arguments()
	for i := range len(passed) - 1 { // an option may be two words
		passed = append(passed, passed[i]+" "+passed[i+1])
	}
	return slices.DeleteFunc(slices.Clone(e.original), func(o option) bool {
		return slices.Contains(o.MetadataTags, "HIDDEN") || slices.ContainsFunc(passed, o.isSpelledBy)
	})
}

// isSpelledBy reports whether a text of the command line is the option. The events respell the value of a Starlark flag, so only
// the name of such a flag counts.
func (o option) isSpelledBy(text string) bool {
	if _, label, isStarlark := strings.Cut(o.OptionName, "//"); isStarlark {
		name, _, _ := strings.Cut(text, "=")
		return strings.HasPrefix(name, "--") && strings.HasSuffix(name, "//"+label)
	}
	return resultcheck.FromBazel(o.CombinedForm) == text
}

// missingFromWrapper returns the options that a wrapper has added to the build, but does not add to a query. It asks with a
// malformed query, which Bazel refuses after it has reported its options, and before it discards any analysis.
func (b *Bazel) missingFromWrapper(ctx context.Context, e *Events, command string) ([]string, error) {
	added := b.wrappersOptions(e)
	if missing, known := b.missing[command]; known || len(added) == 0 {
		return slices.Clip(missing), nil
	}
	args, err := b.likeTheBuild(e, command)
	if err != nil {
		return nil, err
	}
	if _, err := b.build(ctx, slices.Concat(args, b.eventsFlags(), []string{"("}), nil, io.Discard, io.Discard); err != nil {
		return nil, err
	}
	events, err := os.ReadFile(b.EventsFile())
	if err != nil {
		return nil, nil // Bazel has refused an option, and the real query will show that
	}
	ofQuery, err := readAll(bytes.NewReader(events))
	if err != nil {
		return nil, err
	}
	var missing [][]string
	for _, o := range added {
		if !slices.ContainsFunc(ofQuery.original, func(other option) bool { return other.CombinedForm == o.CombinedForm }) {
			missing = append(missing, []string{o.argument()})
		}
	}
	if b.missing == nil {
		b.missing = map[string][]string{}
	}
	b.missing[command] = forOtherCommands(missing)
	return slices.Clip(b.missing[command]), nil
}

// argument returns the option as a single argument. CombinedForm is the text that was typed, which may be two words, as in "-c opt".
func (o option) argument() string {
	if name, _, _ := strings.Cut(o.CombinedForm, "="); strings.Contains(name, " ") {
		return resultcheck.FromBazel("--" + o.OptionName + "=" + o.OptionValue)
	}
	return resultcheck.FromBazel(o.CombinedForm)
}
