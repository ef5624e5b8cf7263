package buildindex

import (
	"math/bits"
	"strings"

	"gavel/api/action"
	"gavel/internal/display"
)

// textOf returns the text in which a search looks for names.
func textOf(a *action.Action) string {
	return strings.ToLower(strings.Join(display.Shown(a).Argv, " ") + " " + strings.Join(a.Outputs, " ") + " " + strings.Join(a.Reports, " "))
}

// trigrams is a Bloom filter of all three-byte sequences in some texts. Its length is a power of two. An empty filter
// matches every text.
type trigrams []byte

// gramBytes is the initial length of a trigram filter, before it is shrunk to fit its content.
const gramBytes = 1 << 13

// bitOf returns the bit of the trigram that a text begins with.
func (t trigrams) bitOf(text string) (index int, mask byte) {
	hash := (uint32(text[0]) | uint32(text[1])<<8 | uint32(text[2])<<16) * 0x9e3779b1 >> 16
	return int(hash>>3) & (len(t) - 1), 1 << (hash & 7)
}

// trigramsOf returns a Bloom filter of all three-byte sequences in the texts. It makes the filter as short as it can
// while at most a third of the bits are set. If that is longer than `limit` bytes, it shrinks the filter further, which
// causes more false positives.
func trigramsOf(texts []string, limit int) trigrams {
	t, set := make(trigrams, gramBytes), 0
	for _, text := range texts {
		for ; len(text) >= 3; text = text[1:] {
			i, mask := t.bitOf(text)
			t[i] |= mask
		}
	}
	for _, b := range t {
		set += bits.OnesCount8(b)
	}
	for half := len(t) / 2; half > 0 && (len(t) > limit || 3*set <= 8*half); half /= 2 {
		for i := range half {
			t[i] |= t[half+i]
		}
		t = t[:half]
	}
	return t
}

// mayHave reports whether one of the filter's texts might contain the word. It may give a false positive, but never a
// false negative.
func (t trigrams) mayHave(word string) bool {
	for ; len(t) > 0 && len(word) >= 3; word = word[1:] {
		if i, mask := t.bitOf(word); t[i]&mask == 0 {
			return false
		}
	}
	return true
}
