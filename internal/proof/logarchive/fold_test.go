package logarchive

import (
	"bytes"
	"encoding/base64"
	"fmt"
	"testing"
)

// summaryOf writes digests as a summary does.
func summaryOf(digests []byte) []byte {
	var statement []byte
	for i := 0; i < len(digests); i += 32 {
		statement = fmt.Appendf(statement, `{"sha256":"%x"},`, digests[i:i+32])
	}
	return fmt.Appendf(nil, `{"payload":"%s"}`, base64.StdEncoding.EncodeToString(statement))
}

func FuzzFold(f *testing.F) {
	for _, seed := range [][]byte{nil, noise(300), summaryOf(noise(320)), summaryOf(noise(352)), bytes.Repeat([]byte("a"), 259), bytes.Repeat([]byte("7"), 33), {0, 200, 1}} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, raw []byte) {
		folded := fold(raw)
		if again, ok := unfold(folded, len(raw)); !ok || !bytes.Equal(again, raw) || len(folded) > len(raw)+foldSlack {
			t.Errorf("%q is folded to %q, and unfolded to %q", raw, folded, again)
		}
		if plain, ok := unfold(raw, 40); ok && len(plain) != 40 {
			t.Errorf("%q unfolds to %d bytes", raw, len(plain))
		}
	})
}

func TestASummaryAddsLittleToItsTranscript(t *testing.T) {
	var out bytes.Buffer
	digests := noise(32 * 500)
	w, err := newWriter(&out)
	check(t, err)
	check(t, w.add("transcript/a", digests))
	check(t, w.add("vsa/a", summaryOf(digests)))
	check(t, w.flush())
	if out.Len() > len(digests)*3/2 { // unfolded, the summary alone takes more than the digests
		t.Errorf("%d bytes of digests take %d bytes", len(digests), out.Len())
	}
}
