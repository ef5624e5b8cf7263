package cli

import (
	"strings"

	"gavel/api/invitation"
	"gavel/internal/logins"
	"gavel/internal/reapi/tokens"
)

// This file hides secrets in text that gavel prints. It has the only list of the kinds of secrets, so that a terminal
// and a CI log hide the same ones.

// secretStart begins each kind of secret, in upper or lower case.
const secretStart = "gavel"

// Redact returns text with access keys, invitations and tokens hidden.
func Redact(text string) string {
	return mapSuspectLines(text, func(line string) string { return tokens.Hide(invitation.Hide(logins.Hide(line))) })
}

// mapSuspectLines replaces each line that contains secretStart with the result of hide. The search for secrets is slow,
// and a build's whole log passes through it.
func mapSuspectLines(text string, hide func(line string) string) string {
	var b strings.Builder
	b.Grow(len(text))
	for line := range strings.Lines(text) {
		if containsSecretStart(line) {
			line = hide(line)
		}
		b.WriteString(line)
	}
	return b.String()
}

func containsSecretStart(line string) bool {
	for i := range len(line) - len(secretStart) + 1 {
		if (line[i] == 'g' || line[i] == 'G') && strings.EqualFold(line[i:i+len(secretStart)], secretStart) {
			return true
		}
	}
	return false
}
