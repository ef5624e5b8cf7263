// Package shortid abbreviates ids for people, and matches the digits that they type with whole ids. It never chooses
// between two ids that both match. An id that a user trusts, such as a cluster's, must not be short.
package shortid

import (
	"encoding/hex"
	"fmt"
	"os"
	"slices"
	"strings"
)

const (
	// MinDigits is the shortest id. With fewer digits, ids of one farm would often begin alike.
	MinDigits = 8
	// shownDigits is the length of an id in messages and logs.
	shownDigits = 12
	// wholeDigits is the number of hex digits of a complete id.
	wholeDigits = 64
	// shownCandidates limits the matches that the error for an ambiguous id lists, so that it fits on one screen.
	shownCandidates = 8
)

// Of returns the first hex digits of an id, as messages and logs show it. Every command accepts that form.
func Of(id [32]byte) string { return OfHex(hex.EncodeToString(id[:])) }

// OfHex is Of for an id that is written in hex.
func OfHex(id string) string { return id[:min(len(id), shownDigits)] }

// Valid reports whether a word is an id, or enough of its first digits.
func Valid(word string) bool {
	return len(word) >= MinDigits && len(word) <= wholeDigits && strings.Trim(strings.ToLower(word), "0123456789abcdef") == ""
}

// Whole parses a complete id or SHA-256 hash of 64 hex digits.
func Whole(text string) (id [32]byte, ok bool) {
	raw, err := hex.DecodeString(text)
	if err != nil || len(raw) != len(id) {
		return id, false
	}
	return [32]byte(raw), true
}

// InDir returns the names in a directory that are whole ids and begin with the digits.
func InDir(dir, digits string) (ids []string) {
	entries, _ := os.ReadDir(dir) // a directory that cannot be read has no id
	for _, e := range entries {
		if name := e.Name(); len(name) == wholeDigits && Valid(name) && strings.HasPrefix(name, strings.ToLower(digits)) {
			ids = append(ids, name)
		}
	}
	return ids
}

// Ambiguous returns the error for a word that matches several things. Each candidate begins with its id.
func Ambiguous(things, word string, candidates []string) error {
	lines := slices.Clone(candidates[:min(len(candidates), shownCandidates)])
	if more := len(candidates) - len(lines); more > 0 {
		lines = append(lines, fmt.Sprintf("and %d more", more))
	}
	return fmt.Errorf("%d %s match %s. Give one of these ids:\n  %s", len(candidates), things, word, strings.Join(lines, "\n  "))
}
