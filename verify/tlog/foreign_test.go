package tlog

import (
	"bytes"
	"encoding/base64"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// mldsaLine is a signature line as long as an ML-DSA-44 cosignature, by a key that
// nobody here knows.
func mldsaLine(name string, seed byte) []byte {
	const signatureBytes = 4 + timestampBytes + 2420
	return []byte("— " + name + " " + base64.StdEncoding.EncodeToString(bytes.Repeat([]byte{seed, 7}, signatureBytes/2)) + "\n")
}

// A checkpoint with 16 ML-DSA signatures, which each reader must take, had too many
// bytes for this one.
func TestUnknownSignaturesAreSkipped(t *testing.T) {
	x := newWatched(t, newEd25519(t, "witness.example/w"))
	signed := x.signed(300)
	for i := range 16 {
		signed = append(signed, mldsaLine(fmt.Sprintf("witness.example/pq%d", i), byte(i))...)
	}
	// The log itself may sign by a newer kind as well, under its one name.
	signed = append(signed, mldsaLine(x.key.origin, 99)...)
	line, err := x.w.Update(0, nil, signed)
	if err != nil {
		t.Fatal(err)
	}
	witness := Cosigner{x.self.origin, x.self.pkix}
	trust := Trust{Origin: x.key.origin, LogKey: x.key.pkix, Witnesses: []Cosigner{witness}, WitnessQuorum: 1}
	all, err := AddSignatures(signed, line)
	if err != nil {
		t.Fatal(err)
	}
	if o, err := trust.Open(all); err != nil || o.Size != 300 {
		t.Errorf("%+v, %v", o, err)
	}
	// A witness that signs by two kinds answers both lines.
	server := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
		_, _ = out.Write(append(mldsaLine(witness.Name, 1), line...))
	}))
	defer server.Close()
	got, err := (&WitnessClient{URL: server.URL, Witness: witness}).Cosign(t.Context(), signed, x.log.Consistency)
	if err != nil || !bytes.Equal(got, line) {
		t.Errorf("%q, %v", got, err)
	}
	_, err = ReadUnverified(append(signed, bytes.Repeat(mldsaLine("more", 1), 40)...))
	if !errors.Is(err, ErrMalformed) || !strings.Contains(err.Error(), fmt.Sprintf("but the limit is %d", MaxNoteBytes)) {
		t.Errorf("a note that is too long: %v", err)
	}
}

// Since July 2026 tlog-witness has a witness answer 422 to a checkpoint of the latest
// size with another root. Witnesses that still answer 409 are understood too.
func TestWitnessOfAnotherHistory(t *testing.T) {
	x := newWatched(t, newEd25519(t, "witness.example/w"))
	server := httptest.NewServer(WitnessHandler(x.w))
	defer server.Close()
	if _, err := x.update(0, 300); err != nil {
		t.Fatal(err)
	}
	other := someEntries(7, 600)
	forked := func(n int) []byte { return x.key.sign(t, Checkpoint{x.key.origin, uint64(n), naive(other[:n])}) }
	response, err := http.Post(server.URL+"/add-checkpoint", "", bytes.NewReader(formatAddCheckpoint(300, nil, forked(300))))
	if err != nil {
		t.Fatal(err)
	}
	answer, _ := io.ReadAll(response.Body)
	_ = response.Body.Close()
	if response.StatusCode != http.StatusUnprocessableEntity || !strings.Contains(string(answer), "two histories") {
		t.Errorf("%s: %s", response.Status, answer)
	}
	fork := open(t, t.TempDir())
	if _, err := fork.Append(other); err != nil {
		t.Fatal(err)
	}
	older := httptest.NewServer(http.HandlerFunc(func(out http.ResponseWriter, _ *http.Request) {
		out.Header().Set("Content-Type", sizeContentType)
		out.WriteHeader(http.StatusConflict)
		fmt.Fprintln(out, 300)
	}))
	defer older.Close()
	for name, c := range map[string]struct {
		url  string
		size int
	}{"same size": {server.URL, 300}, "larger": {server.URL, 600}, "same size, 409": {older.URL, 300}} {
		client := &WitnessClient{URL: c.url, Witness: Cosigner{x.self.origin, x.self.pkix}}
		_, err := client.Cosign(t.Context(), forked(c.size), fork.Consistency)
		if conflict := new(ConflictError); !errors.As(err, &conflict) || !conflict.SameSize || conflict.Size != 300 {
			t.Errorf("%s: %v", name, err)
		}
	}
	if c, err := x.w.Latest(x.key.origin); err != nil || c.Root != naive(x.all[:300]) {
		t.Errorf("the witness moved to %+v, %v", c, err)
	}
}

// A wrong signature by a known key spoils the note, whoever else signed it.
func TestWitnessRefusesAWrongSignatureByAKnownKey(t *testing.T) {
	x := newWatched(t, newEd25519(t, "witness.example/w"))
	next := newLogKey(t)
	if err := x.w.Watch(x.key.origin, x.key.pkix, next.pkix, x.key.pkix); err != nil {
		t.Fatal(err)
	}
	good := x.signed(300)
	wrong := next.sign(t, Checkpoint{x.key.origin, 299, naive(x.all[:299])})
	spoiled := append(bytes.Clone(good), wrong[bytes.LastIndex(wrong, []byte("— ")):]...)
	if _, err := x.w.Update(0, nil, spoiled); !errors.Is(err, ErrSignature) {
		t.Errorf("a wrong signature beside a good one: %v", err)
	}
	if _, err := x.w.Update(0, nil, good); err != nil {
		t.Error(err)
	}
}

func TestOnlyEd25519CosignersSayWhen(t *testing.T) {
	for _, s := range []*signer{newEd25519(t, "w"), newP256(t, "w")} {
		line, err := Cosign(newWatched(t, s).signed(1), s.origin, 1700000000, s.do, s.pkix)
		if err != nil {
			t.Fatal(err)
		}
		raw, err := base64.StdEncoding.DecodeString(strings.Fields(string(line))[2])
		if err != nil {
			t.Fatal(err)
		}
		says := bytes.Contains(raw, []byte{0, 0, 0, 0, 0x65, 0x53, 0xf1, 0})
		if c := (Cosigner{s.origin, s.pkix}); c.Timestamped() != says {
			t.Errorf("timestamped: %v, its signature says when: %v", c.Timestamped(), says)
		}
	}
}
