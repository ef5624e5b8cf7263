package service

import (
	"slices"
	"strings"

	"gavel/internal/base/lazyregexp"
)

// secretWords are the words that make a variable look secret when they appear between underscores in
// its name.
var secretWords = []string{
	"TOKEN", "TOKENS", "SECRET", "SECRETS", "PASSWD", "PASSPHRASE", "PWD", "CREDENTIAL", "CREDENTIALS", "COOKIE", "APIKEY",
}

// keyOwners are the words that suggest a secret when they precede KEY in a variable name. CACHE_KEY,
// for example, is not secret.
var keyOwners = []string{"PRIVATE", "ACCESS", "API", "SIGNING", "DEPLOY", "SSH", "GPG", "PGP", "ENCRYPTION", "AUTH", "ACCOUNT", "MASTER"}

// secretValues are the forms of well-known credentials.
var secretValues = lazyregexp.New(`-----BEGIN [A-Z ]*PRIVATE KEY-----|\bgh[pousr]_[A-Za-z0-9]{20,}|\bgithub_pat_[A-Za-z0-9_]{20,}|\bglpat-[A-Za-z0-9_-]{20,}|\bAKIA[0-9A-Z]{16}\b|\bxox[abprs]-[A-Za-z0-9-]{10,}|://[^/\s:@]+:[^/\s@]+@`)

// looksSecret returns the reason why a variable looks like a secret, or "". The reason is worded to follow the
// variable's name in a sentence. The check only catches mistakes. It cannot stop a requester who reveals a secret
// on purpose.
func looksSecret(name, value string) string {
	words := strings.FieldsFunc(strings.ToUpper(name), func(r rune) bool { return r == '_' || r == '-' || r == '.' })
	for i, w := range words {
		last := i == len(words)-1
		switch {
		case w == "PWD" && len(words) == 1, w == "PWD" && i > 0 && words[i-1] == "OLD":
			// These are the shell's working directories, not passwords.
		case slices.Contains(secretWords, w), strings.Contains(w, "PASSWORD"):
			return "has a secret's name"
		case w == "KEY" && i > 0 && (slices.Contains(keyOwners, words[i-1]) || words[0] == "AWS"), last && strings.HasSuffix(w, "APIKEY"):
			return "has a secret key's name"
		}
	}
	if secretValues.MatchString(value) {
		return "holds what looks like a credential"
	}
	return ""
}
