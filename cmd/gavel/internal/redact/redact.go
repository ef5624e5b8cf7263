// Package redact hides secrets in text that the command prints. It has the one list of their
// kinds, so that a terminal and a CI log hide the same.
package redact

import (
	"gavel/api/client/access"
	"gavel/api/invitation"
	"gavel/internal/reapi/tokens"
)

// Secrets returns text with access keys, invitations and tokens hidden.
func Secrets(text string) string { return tokens.Hide(invitation.Hide(access.Hide(text))) }
