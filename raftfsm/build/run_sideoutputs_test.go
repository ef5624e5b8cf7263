package build

import (
	"bytes"
	"strings"
	"testing"

	"gavel/raftfsm/wire"
)

// annexOf has a run for each letter, which stands for its standard output: "-" is empty, and "s" is skipped.
func annexOf(stdout string, width uint8) Annexed {
	x := Annexed{Bytes: 1, Skipped: []byte{0}, Width: width}
	for i, letter := range []byte(stdout) {
		if letter == 's' {
			x.Skipped[0] |= 1 << i
		} else if letter != '-' {
			x.Streams = append(x.Streams, StreamDigest{uint16(2 * i), ID{letter, width}})
		}
	}
	return x
}

func TestStreamsCompared(t *testing.T) {
	// An attempt is the results of its two rows and their standard outputs. The first is delivered.
	for name, c := range map[string]struct {
		attempts string
		change   func(b *Build)
		want     []byte
	}{
		"all agree":                     {attempts: "aa:x- aa:x- aa:x-", want: []byte{3, 3}},
		"one validator differs":         {attempts: "aa:xy aa:xy aa:xz", want: []byte{3, 2}},
		"the uploader hides a stream":   {attempts: "aa:-y aa:xy aa:xy", want: []byte{2, 3}},
		"the uploader skips a row":      {attempts: "aa:sy aa:-y aa:-y", want: []byte{0, 3}},
		"a validator skips a row":       {attempts: "aa:-y aa:-y aa:sy", want: []byte{0, 3}},
		"nobody built it again":         {attempts: "aa:x-", want: []byte{0, 0}},
		"too few have a row's result":   {attempts: "aa:xy aa:xy ab:xy", want: []byte{3, 0}},
		"a forged result does not mark": {attempts: "aa:xy aa:xy aa:xy ab:xz", want: []byte{3, 3}},
		"a validator has no annex":      {attempts: "aa:-- aa:-- aa:--", change: func(b *Build) { b.Attempts[2].Opening.Annex = Annexed{} }, want: []byte{0, 0}},
		"a recheck confirms nothing":    {attempts: "aa:xy aa:xy aa:xy", change: func(b *Build) { b.Attempts[2].Round = RoundRecheck }, want: []byte{0, 0}},
		"other groups":                  {attempts: "aa:x- aa:x- aa:x-", change: func(b *Build) { b.Attempts[2].Opening.Annex = annexOf("x", 2) }, want: []byte{2, 2}},
		"not stored yet":                {attempts: "aa:xy aa:xy aa:xy", change: func(b *Build) { b.Attempts[0].Stored = false }},
	} {
		b := &Build{Terms: Terms{Validators: 2}, Delivers: true}
		for i, text := range strings.Fields(c.attempts) {
			o := Opening{Rows: []ID{{text[0]}, {text[1]}}, Annex: annexOf(text[3:], 1)}
			b.Attempts = append(b.Attempts, Attempt{Round: RoundFirst, Worker: ID{byte(i)}, State: AttemptOpened, Stored: i == 0, Opening: o})
		}
		if c.change != nil {
			c.change(b)
		}
		if got := b.StreamsCompared(); !bytes.Equal(got, c.want) {
			t.Errorf("%s: %v, want %v", name, got, c.want)
		}
	}
}

// Proposers cannot change what an opening says of its annex, and only one encoding is taken.
func TestTheCommitmentCoversTheAnnex(t *testing.T) {
	seen := map[ID]bool{}
	annexes := []Annexed{{}, annexOf("", 1), annexOf("", 2), annexOf("s", 1), annexOf("x", 1), annexOf("y", 1), annexOf("-x", 1)}
	for _, x := range annexes {
		var back Opening
		if err := wire.Decode(wire.Encode(&Opening{Annex: x}), &back); err != nil {
			t.Fatal(err)
		}
		seen[back.Commitment(ID{}, ID{}, ID{})] = true
	}
	if len(seen) != len(annexes) {
		t.Errorf("%d openings have %d commitments", len(annexes), len(seen))
	}
	twice := annexOf("xy", 1)
	twice.Streams[1].Place = 0
	for _, x := range []Annexed{annexOf("x", 0), twice, {Width: 1}} {
		if wire.Decode(wire.Encode(&x), new(Annexed)) == nil {
			t.Errorf("%+v is decoded", x)
		}
	}
}
