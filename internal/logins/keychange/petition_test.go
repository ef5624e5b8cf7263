package keychange

import (
	"bytes"
	"encoding/base64"
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// No line makes anybody sign for another key than the one that was named.
func FuzzPetition(f *testing.F) {
	named := []byte("the new key")
	for _, key := range [][]byte{named, []byte("another")} {
		f.Add(petitionPrefix + base64.RawURLEncoding.EncodeToString(wire.Encode(&Petition{build.ID{1}, build.Rotate{NewKey: key}})))
	}
	f.Fuzz(func(t *testing.T, line string) {
		p := &Petition{Rotate: build.Rotate{NewKey: bytes.Clone(named)}}
		if p.Parse(line) == nil && (!bytes.Equal(p.NewKey, named) || p.Cluster == build.ID{}) {
			t.Errorf("%q gives %+v", line, p)
		}
	})
}
