package scenarios

import (
	"errors"

	"gavel/internal/assurance"
	. "gavel/raftfsm"
	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/transcript"
)

// judged holds the transcript of every build that any test of this package settles
// to the independent judge, which must find nothing.
func (f *farm) judged(a Applied) {
	g := f.genesis
	for _, of := range a.Transcripts {
		if f.judgedOnce[of.Build] {
			continue // another replica's, and replicas agree
		}
		f.judgedOnce[of.Build] = true
		claim := new(build.Claim)
		raw, _, _ := build.SplitTranscript(of.Bytes)
		check(f.t, wire.Decode(raw, claim))
		f.claims[of.Digest] = *claim
		var pools []build.Pool
		for _, p := range f.state().Pools() {
			pools = append(pools, *f.probe().OriginalPool(p.Name))
		}
		groupKeys := [][96]byte{f.state().Keys().Group.Key}
		for _, k := range f.state().FormerKeys() {
			groupKeys = append(groupKeys, k.Key)
		}
		cert := build.Certificate{Transcripts: []ID{of.Digest}}
		cert.Signature = f.groupSign(claim.GroupKey, beacon.Message(g.Digest(), build.PurposeCertificate, build.CertificateSubject(cert.Transcripts), 0))
		report, err := transcript.Judge(of.Bytes, of.Digest, cert, transcript.Trust{
			GroupKeys: groupKeys, Cluster: g.Digest(), Defer: true, Keys: f.laterKeys(),
			Challenged: func(transcript ID) (build.Claim, bool) { m, ok := f.claims[transcript]; return m, ok },
			Founding:   &transcript.Founding{Simulated: g.Simulated, Params: g.Params, Coordinators: g.Coordinators, Pools: pools, Rosters: f.state().Rosters()},
		})
		if err != nil {
			f.t.Fatalf("build %x: %v", of.Build[:4], err)
		}
		b := &report.Transcript.Build
		decided := b.Clone() // as at its verdict, when nobody knew who lacked the bytes
		for i := range decided.Attempts {
			decided.Attempts[i].LackedBytes = false
		}
		if err := decided.Assurance().Meets(assurance.Order{}); b.Rules.Has(build.RuleNeverContradicted) && errors.Is(err, assurance.ErrContradicted) {
			f.t.Errorf("build %x was delivered as %v: %v", of.Build[:4], b.Verdict, err)
		}
		f.draws[b.ID] = report.Facts.Draw
		if own := b.AssuranceIn(&g.Params, -1).Draw; b.Delivers && own != report.Facts.Draw {
			f.t.Errorf("build %x, %v: the farm has the draw %+v, and the judge %+v", of.Build[:4], b.Verdict, own, report.Facts.Draw)
		}
		for _, d := range report.Deviations {
			f.t.Errorf("build %x, %v in a %v pool, auction %d: the judge says %v", of.Build[:4], b.Verdict, report.Facts.Lane, b.AuctionNumber, d)
		}
		for _, s := range report.Signatures {
			if s.Signature != f.groupSign(claim.GroupKey, s.Message) {
				f.t.Errorf("build %x: %s is not on the message that the judge derives", of.Build[:4], s.Field)
			}
		}
	}
}

// laterKeys returns the new keys of each account that has changed its key.
func (f *farm) laterKeys() map[ID][][]byte {
	keys := map[ID][][]byte{}
	for _, a := range f.state().Accounts() {
		for _, e := range f.state().KeyEvents(a.ID) {
			keys[a.ID] = append(keys[a.ID], e.NewKey)
		}
	}
	return keys
}
