package invitation

import (
	"testing"

	"gavel/raftfsm/build"
)

func TestOnlyAnIntactRecordNamesTheInvitation(t *testing.T) {
	v := build.JoinInvitation{Key: []byte("key"), Operator: "acme", ExpiresWallMillis: 7, Signature: []byte("signed")}
	word := Record(v)
	if got, err := ParseRecord(word); err != nil || got.ID() != v.ID() {
		t.Fatalf("%s gives %+v: %v", word, got, err)
	}
	for i := range word {
		for _, damaged := range []string{word[:i], word[:i] + string(word[i]^2) + word[i+1:]} {
			if _, err := ParseRecord(damaged); err == nil {
				t.Errorf("%s is accepted", damaged)
			}
		}
	}
}
