package recovery

import (
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/printable"
)

// AsAdmin returns the line that runs a command of gavel on the recovered farm, with the admin's key.
func (o CompareOptions) AsAdmin(args ...string) string { return o.withKey(o.Key, args...) }

func (c *comparison) asAdmin(args ...string) string { return c.options.AsAdmin(args...) }

// withKey is like AsAdmin, with another key.
func (o CompareOptions) withKey(key string, args ...string) string {
	words := slices.Concat([]string{"gavel"}, args)
	words = withFlag(words, "--farm", o.Farm)
	words = withFlag(words, "--key", key)
	return shellLine(words...)
}

// withFlag appends a flag, unless its value is empty.
func withFlag(args []string, flag, value string) []string {
	if value == "" {
		return args
	}
	return append(args, flag, value)
}

// withReason appends a user's reason, without the characters that a terminal does not show.
func withReason(reason string, args ...string) []string {
	return withFlag(args, "--reason", printable.Spaced(reason))
}

var plainWord = lazyregexp.New(`^[A-Za-z0-9_./:-]+$`)

// shellLine quotes words for a POSIX shell. Package shellquote leaves a leading # bare, so a reason such as "#12" would
// turn the rest of its line into a comment.
func shellLine(words ...string) string {
	quoted := slices.Clone(words)
	for i, word := range words {
		if !plainWord.MatchString(word) {
			quoted[i] = "'" + strings.ReplaceAll(word, "'", `'\''`) + "'"
		}
	}
	return strings.Join(quoted, " ")
}
