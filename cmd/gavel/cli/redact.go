package cli

import (
	"gavel/api/invitation"
	"gavel/internal/logins"
	"gavel/internal/reapi/tokens"
)

// This file hides secrets in text that gavel prints. It has the only list of the kinds of secrets, so that a terminal
// and a CI log hide the same ones.

// Redact returns text with access keys, invitations and tokens hidden.
func Redact(text string) string { return tokens.Hide(invitation.Hide(logins.Hide(text))) }
