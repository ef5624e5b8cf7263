package build

import (
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"fmt"
	"os"
	"testing"

	"gavel/raftfsm/wire"
)

func sampleRefutation() *RefuteAnswer {
	seed := fill(8)
	m := &RefuteAnswer{Build: fill(5), Row: 2, Worker: fill(6), Action: fill(1), Signed: sha256.Sum256(sampleManifest().Bytes()), Delivered: fill(7)}
	m.Signature = ed25519.Sign(ed25519.NewKeyFromSeed(seed[:]), m.AnswerBytes(fill(3)))
	return m
}

func directVectors() []vector {
	m := sampleRefutation()
	terms := Terms{Pool: "default", ActionDigest: fill(1), ActionBytes: 142, Platform: "host", TimeoutMillis: 10_000, Validators: 2, SamplePPM: 1_000_000, Provisional: true, Builder: fill(6)}
	return []vector{
		{"provisional terms with builder 06…", fmt.Sprintf("%x", wire.Encode(&terms))},
		{"direct answer, SHA-256 of the manifest", fmt.Sprintf("%x", m.Signed)},
		{"direct answer, signing bytes: cluster 03…, worker 06…, action 01…, the manifest", fmt.Sprintf("%x", m.AnswerBytes(fill(3)))},
		{"direct answer, signature: Ed25519 with the seed 08…", fmt.Sprintf("%x", m.Signature)},
		{"refuted row: action 01…, delivered 07…", fmt.Sprintf("%x", RowDigest(m.Action, m.Delivered))},
		{"refute answer: build 05…, row 2, that answer, delivered 07…", fmt.Sprintf("%x", wire.Encode(m))},
	}
}

func TestProtocolShowsTheVectorOfADirectAnswer(t *testing.T) {
	page, err := os.ReadFile("../../docs/spec/PROTOCOL.md")
	if err != nil {
		t.Fatal(err)
	}
	for _, v := range directVectors()[1:5] {
		if !bytes.Contains(page, []byte(v.Hex)) {
			t.Errorf("docs/spec/PROTOCOL.md lacks %s: %s", v.Name, v.Hex)
		}
	}
}

func FuzzRefuteAnswer(f *testing.F) {
	f.Add(wire.Encode(sampleRefutation()))
	f.Fuzz(func(t *testing.T, raw []byte) { roundTrip(t, raw, &RefuteAnswer{}) })
}
