package userinput

import (
	"slices"
	"strings"
)

// maxWord limits the length of the words that are compared for similarity. Every known word is shorter.
const maxWord = 64

// Nearest returns the known word that was probably meant, or "" if none is similar. It ignores
// capitals, hyphens and underscores, and accepts the beginning of a word.
func Nearest(word string, known []string) string {
	typed := plain(word)
	if typed == "" || len(typed) > maxWord {
		return ""
	}
	best, least := "", 1+max(1, len(typed)/3)
	for _, k := range known {
		if d := distance(typed, plain(k)); d < least {
			best, least = k, d
		}
	}
	if best != "" {
		return best
	}
	const beginning = 3 // letters that are enough
	at := slices.IndexFunc(known, func(k string) bool {
		k = plain(k)
		return len(typed) >= beginning && strings.HasPrefix(k, typed) || len(k) >= beginning && strings.HasPrefix(typed, k)
	})
	if at < 0 {
		return ""
	}
	return known[at]
}

// Meant returns a question that suggests the most similar known word, to append to an error about an unknown word. It
// returns "" if no known word is similar.
func Meant(word string, known []string) string {
	if near := Nearest(word, known); near != "" {
		return "; did you mean " + near + "?"
	}
	return ""
}

// Word normalises a value that must be one of a fixed set of words. It converts the value to lower case, and removes
// surrounding white space.
func Word(text string) string { return strings.ToLower(strings.TrimSpace(text)) }

func plain(word string) string {
	return strings.NewReplacer("-", "", "_", "", " ", "").Replace(strings.ToLower(word))
}

// distance returns the number of letters to insert, delete, change, or swap with the next one, to
// turn a into b: optimal string alignment.
func distance(a, b string) int {
	before, last := []int(nil), make([]int, len(b)+1)
	for j := range last {
		last[j] = j
	}
	for i := 1; i <= len(a); i++ {
		row := make([]int, len(b)+1)
		row[0] = i
		for j := 1; j <= len(b); j++ {
			change := 1
			if a[i-1] == b[j-1] {
				change = 0
			}
			row[j] = min(last[j]+1, row[j-1]+1, last[j-1]+change)
			if i > 1 && j > 1 && a[i-1] == b[j-2] && a[i-2] == b[j-1] {
				row[j] = min(row[j], before[j-2]+1)
			}
		}
		before, last = last, row
	}
	return last[len(b)]
}

// Choice formats a list of alternatives for a message, as in "a, b or c".
func Choice(known []string) string {
	last := len(known) - 1
	if last < 1 {
		return strings.Join(known, "")
	}
	return strings.Join(known[:last], ", ") + " or " + known[last]
}
