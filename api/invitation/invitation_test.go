package invitation

import (
	"bytes"
	"encoding/base64"
	"errors"
	"reflect"
	"strings"
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

func example(t testing.TB) *Invitation {
	v, err := New(build.JoinInvitation{Cluster: build.ID{1}, Role: escrow.Worker, Operator: "acme", Stake: 5}, []string{"farm.example:7300"}, func(msg []byte) ([]byte, error) { return msg, nil })
	if err != nil {
		t.Fatal(err)
	}
	return v
}

func TestText(t *testing.T) {
	v := example(t)
	text := v.Text()
	if got, err := Parse(" '"+text[:70]+"\r\n"+text[70:]+"'\n", escrow.Worker); err != nil || !reflect.DeepEqual(got, v) {
		t.Errorf("read %+v, %v", got, err)
	}
	for i := range text {
		for _, wrong := range []string{text[:i], text[:i] + string(text[i]^1) + text[i+1:]} {
			if _, err := Parse(wrong, escrow.Worker); !errors.Is(err, ErrMistyped) {
				t.Errorf("a mistake at %d: %v", i, err)
			}
		}
	}
	if _, err := Parse(text, escrow.Coordinator); err == nil || !strings.Contains(err.Error(), "gavel worker join") {
		t.Errorf("for another role: %v", err)
	}
	if got := Hide(v.Command()); got != "gavel worker join "+prefix+"…" {
		t.Errorf("people see %q", got)
	}
	p := v.Proof(build.ID{2})
	if err := wire.VerifySignature(v.Key, v.AcceptanceBytes(build.ID{2}), p.Acceptance); err != nil || bytes.Contains(wire.Encode(&p), v.seed[:]) {
		t.Errorf("the proof does not hold, or has the seed: %v", err)
	}
}

func FuzzParse(f *testing.F) {
	v := example(f)
	v.Key = nil
	f.Add(wire.Encode(body{v}))
	f.Add(append(wire.Encode(body{v}), make([]byte, len(v.Recovery))...))
	f.Fuzz(func(t *testing.T, raw []byte) {
		text := prefix + base64.RawURLEncoding.EncodeToString(append(bytes.Clone(raw), checksum(raw)...))
		if v, err := Parse(text, escrow.Worker); err == nil && v.Text() != text {
			t.Errorf("%s is written as %s", text, v.Text())
		}
	})
}
