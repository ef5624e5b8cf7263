// Package redact hides secrets in text that gavel prints. It has the only list of the kinds of secrets, so that a
// terminal and a CI log hide the same ones.
package redact

import (
	"gavel/api/client/access"
	"gavel/api/invitation"
	"gavel/internal/reapi/tokens"
)

// Secrets returns text with access keys, invitations and tokens hidden.
func Secrets(text string) string { return tokens.Hide(invitation.Hide(access.Hide(text))) }
