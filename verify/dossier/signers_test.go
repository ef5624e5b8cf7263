package dossier_test

import (
	"bytes"
	"encoding/binary"
	"slices"
	"testing"
	"time"

	"gavel/internal/testkit/longtest"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/dossier"
)

// A forged transcript may name thousands of workers. The bundle was once read again for each of
// their keys.
func TestBundleIsReadForTheKeyThatItNames(t *testing.T) {
	longtest.Slow(t)
	l := books(t)
	b := l.agreed(t)
	f := l.dossier(t, b)
	var forged build.Transcript
	check(t, wire.Decode(f.Transcript, &forged))
	agreed := forged.Build.Attempts[forged.Build.Agreeing()[0]]
	party, _ := forged.Party(agreed.Worker)
	for i := range uint64(3000) {
		id := build.ID(binary.BigEndian.AppendUint64(make([]byte, 24), i))
		p, a := *party, agreed
		p.ID, a.Worker = id, id
		p.Key = binary.BigEndian.AppendUint64(slices.Clone(p.Key[:len(p.Key)-8]), i)
		forged.Parties, forged.Build.Attempts = append(forged.Parties, p), append([]build.Attempt{a}, forged.Build.Attempts...)
	}
	slices.SortFunc(forged.Parties, func(x, y build.Party) int { return wire.Compare32(x.ID, y.ID) })
	f.Transcript = wire.Encode(&forged)
	f.Summary = f.Bundle
	f.Bundle = append(slices.Clone(f.Provenances[0]), bytes.Repeat([]byte(" "), 4<<20)...)
	begun := time.Now()
	r, err := dossier.Check(f, l.trust())
	check(t, err)
	if took := time.Since(begun); r.Bundle == nil || r.Verified() || took > longtest.Timeout(time.Minute) {
		t.Errorf("after %v: %v", took, r.Failures)
	}
}
