package buildindex

import (
	"bytes"
	"context"
	"encoding/hex"
	"errors"
	"strings"
	"testing"

	"gavel/api/action"
	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// The tests with a log are in coordinator/webui, and those with a farm in internal/e2e/webui.

func FuzzTrigramsHaveEveryPartOfTheirText(f *testing.F) {
	f.Add("cc -o2 -c src/parser.c -o out/parser.o", uint8(10), uint8(8))
	f.Add(strings.Repeat("näme ", 999), uint8(0), uint8(1))
	f.Fuzz(func(t *testing.T, text string, from, limit uint8) {
		filter := trigramsOf([]string{"other", text}, int(limit)+1)
		if part := text[min(int(from), len(text)):]; len(filter) > int(limit)+1 || !filter.mayHave(part) {
			t.Errorf("a filter of %d bytes lacks %q", len(filter), part)
		}
	})
}

func TestTrigramsRuleOutOtherNames(t *testing.T) {
	filter := trigramsOf([]string{"cc -o2 -wall -c src/parser.c -o out/parser.o"}, gramBytesEach)
	for _, word := range []string{"lexer.c", "frontend", "//app:main"} {
		if filter.mayHave(word) || len(filter) > 16 {
			t.Errorf("a filter of %d bytes may have %q", len(filter), word)
		}
	}
}

func TestASearchFindsTheOutputsOfAWithheldCommandButNotItsWords(t *testing.T) {
	text := textOf(&action.Action{Argv: []string{"echo", "hush"}, Outputs: []string{"app"}, Salt: &[32]byte{1}})
	if strings.Contains(text, "hush") || !strings.Contains(text, "app") {
		t.Errorf("a search looks in %q", text)
	}
}

func TestDigestsAreReadAsToolsPrintThem(t *testing.T) {
	whole := strings.Repeat("ab", 32)
	for text, digits := range map[string]string{
		" ABCDE ": "abcde", "sha256:" + whole: whole, whole + "/142": whole,
		"abc": "", "abcd ef": "", "abcd/12": "", whole + "0": "", "parser": "", "": "",
	} {
		if got := ParseText(text).Digits; got != digits {
			t.Errorf("%q has the digits %q, want %q", text, got, digits)
		}
	}
}

func TestOnlyTheRequesterReadsABuildForItsPrivateFields(t *testing.T) {
	owner, lookalike := build.ID{1}, build.ID{0: 1, 31: 1}
	e := &entry{
		Requester: owner, Digests: prefixes("\xaa\xaa\xaa\xaa\xbb\xbb\xbb\xbb"), Private: prefixes("\xcc\xcc\xcc\xcc"),
		Text: trigramsOf([]string{"make secret"}, gramBytesEach),
	}
	for text, public := range map[string]bool{
		"aaaa": true, strings.Repeat("b", 64): true, "bbbb": false, "cccc": false, strings.Repeat("c", 64): false, "secret": false,
	} {
		for reader, want := range map[build.ID]bool{owner: true, lookalike: public} {
			if q := (Query{Readers: map[build.ID]cas.Opener{reader: nil}, Text: ParseText(text)}); q.mayMatch(e, nil) != want {
				t.Errorf("account %x searches for %s: want %v", reader, text, want)
			}
		}
	}
}

func TestASearchWaitsForItsTurn(t *testing.T) {
	x := New(Config{}) // it has no farm to read
	for range maxSearches {
		x.turns <- struct{}{}
	}
	left, cancel := context.WithCancel(t.Context())
	cancel()
	if _, err := x.Find(left, new(Query), 0, 1); !errors.Is(err, context.Canceled) {
		t.Errorf("a search whose reader has left returns %v", err)
	}
}

func FuzzText(f *testing.F) {
	f.Add("abcde", []byte{0xab, 0xcd, 0xe7})
	f.Add(strings.Repeat("ab", 32), bytes.Repeat([]byte{0xab}, 20))
	f.Fuzz(func(t *testing.T, text string, digest []byte) {
		parsed := ParseText(text)
		if want := parsed.Digits != "" && strings.HasPrefix(hex.EncodeToString(digest), parsed.Digits); parsed.Begins(digest) != want {
			t.Errorf("%x begins with %q: want %v", digest, parsed.Digits, want)
		}
	})
}

func FuzzRows(f *testing.F) {
	for _, r := range []wire.Record{&entry{Text: trigrams{1, 2, 3}, Digests: prefixes{1}}, &Worker{Rejections: make([]Rejection, 2)}, &Totals{}, &state{}} {
		f.Add(wire.Encode(r))
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		e := new(entry)
		for _, r := range []wire.Record{e, new(Worker), new(Totals), new(state)} {
			if wire.Decode(raw, r) == nil && !bytes.Equal(wire.Encode(r), raw) {
				t.Errorf("%T changes when it is read and written", r)
			}
		}
		e.Text.mayHave("some name")
		(&Query{Text: ParseText("abcde")}).mayMatch(e, nil)
	})
}
