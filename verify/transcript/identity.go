package transcript

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"fmt"
	"slices"

	"gavel/raftfsm/beacon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// checkIdentity checks that the transcript has the expected digest, and that the certificate lists this digest.
func (j *judge) checkIdentity(raw []byte, digest [32]byte, cert build.Certificate) {
	name := j.checkHeader(raw)
	expect(j, "digest", digest, name)
	j.report.Facts.Transcript = name
	if !bytes.Equal(wire.Encode(j.t), raw) {
		j.deviate("encoding", "the canonical encoding", "another encoding")
	}
	j.checkCertificate(name, cert)
	if j.trust.Cluster != ([32]byte{}) {
		expect(j, "Cluster", j.trust.Cluster, j.t.Cluster)
	} else {
		j.notProven("which cluster ran the build: no cluster id was given, so only the group key identifies the cluster")
	}
	if j.keyAt() < 0 {
		j.deviate("GroupKey", "one of the trusted group keys", show(j.t.GroupKey))
	}
}

// checkHeader checks that the transcript's header (a build.Claim, which summarises the build) matches the transcript's body. It returns the transcript's
// digest: H("transcript" ‖ version ‖ header ‖ SHA-256(body)).
func (j *judge) checkHeader(raw []byte) [32]byte {
	b := j.b
	requester := b.Requester
	if b.Contest != nil {
		requester = b.Contest.Requester
	}
	t := &b.Terms
	want := build.Claim{
		GroupKey: j.t.GroupKey, Cluster: j.t.Cluster, Build: b.ID, Requester: requester, Pool: t.Pool, ActionDigest: t.ActionDigest, ActionBytes: t.ActionBytes, Platform: t.Platform,
		TimeoutMillis: t.TimeoutMillis, InputBytes: t.InputBytes, Validators: t.Validators, Stake: b.Stake, Verdict: b.Verdict, Delivers: b.Delivers, Result: b.Delivered, LeftOut: b.LeftOut, Kind: t.Kind,
		Profile: b.Profile,
	}
	if j.timed() {
		want.Size = t.Size
	}
	if j.timedSpot() {
		want.TimeoutMillis = j.limit()
	}
	switch {
	case j.has(build.RuleFifthTranscript):
		want.Version = 5
	case j.has(build.RuleFourthTranscript):
		want.Version = 4
	case j.has(build.RuleThirdTranscript):
		want.Version = 3
	}
	for i := range b.Attempts {
		a := indexedAttempt{&b.Attempts[i], i}
		want.Took = append(want.Took, a.Domain)
		if a.opened() && b.Delivers && a.result() == b.Delivered && !a.LackedBytes {
			want.Classes = append(want.Classes, a.Class)
		}
	}
	want.Took, want.Classes = set(want.Took), set(want.Classes)
	const head = 1 + 4 // bytes before the claim: 1 for the version and 4 for the claim's length; the decoder has checked both
	n := binary.BigEndian.Uint32(raw[1:])
	claim, rest := raw[head:head+n], raw[head+n:]
	if !bytes.Equal(claim, wire.Encode(&want)) {
		j.deviate("claim", "a header that matches the transcript's body", "a different header")
	}
	return wire.NewHasher("transcript").U64(uint64(raw[0])).Var(claim).Fixed(sha256.Sum256(rest)).Sum()
}

func set(list []string) []string {
	slices.Sort(list)
	return slices.Compact(list)
}

// checkCertificate checks that cert lists this transcript, and queues the coordinators' signature on cert for verification.
func (j *judge) checkCertificate(name [32]byte, cert build.Certificate) {
	if n := len(cert.Transcripts); n > build.MaxCertified {
		j.deviatef("certificate.Transcripts", fmt.Sprintf("at most %d", build.MaxCertified), "%d", n)
		return
	}
	listed := 0
	for _, t := range cert.Transcripts {
		if t == name {
			listed++
		}
	}
	if listed != 1 {
		j.deviatef("certificate.Transcripts", "exactly one entry for the transcript "+show(name), "%d entries", listed)
	}
	h := wire.NewHasher("certificate").U64(uint64(len(cert.Transcripts)))
	for _, t := range cert.Transcripts {
		h.Fixed(t)
	}
	j.queueSignature("certificate.Signature", build.PurposeCertificate, h.Sum(), 0, cert.Signature)
}

// keyAt returns the index of the transcript's group key among the trusted ones, or −1.
func (j *judge) keyAt() int { return slices.Index(j.trust.GroupKeys, j.t.GroupKey) }

// queueSignature adds a signature to Report.Signatures. j.verifySignatures later checks that the coordinators' group key made it.
func (j *judge) queueSignature(field, purpose string, subject [32]byte, round uint64, signature [48]byte) {
	msg := beacon.Message(j.t.Cluster, purpose, subject, round)
	j.report.Signatures = append(j.report.Signatures, Signature{field, msg, signature})
}

// verifySignatures verifies all queued signatures in one batch, with the transcript's group key (the key in use at the settlement). If the batch fails, it
// verifies them one by one, and allows for a change of keys: a draw may be signed by an earlier trusted key, and the certificate by a later one.
func (j *judge) verifySignatures() {
	if j.trust.Defer {
		j.notProven("the group's %d signatures: they must be verified later, in a batch with the signatures of other builds", len(j.report.Signatures))
		return
	}
	var msgs [][]byte
	var sigs []beacon.Signature
	for _, s := range j.report.Signatures {
		msgs, sigs = append(msgs, s.Message), append(sigs, beacon.Signature(s.Signature))
	}
	at := j.keyAt()
	if at >= 0 && beacon.VerifyBatch(beacon.GroupKey(j.t.GroupKey), msgs, sigs) == nil {
		return
	}
	for i, s := range j.report.Signatures {
		keys := j.trust.GroupKeys
		switch {
		case at < 0:
		case s.Field == "certificate.Signature":
			keys = keys[at:]
		default:
			keys = keys[:at+1]
		}
		var err error
		for _, k := range keys {
			if err = beacon.Verify(beacon.GroupKey(k), msgs[i], sigs[i]); err == nil {
				break
			}
		}
		if err != nil {
			j.deviatef(s.Field, "the group's signature on "+show([32]byte(s.Message)), "%s: %v", show(s.Signature), err)
		}
	}
}

// checkAgainstGenesis compares the transcript's parameters, pool and coordinators with the genesis.
func (j *judge) checkAgainstGenesis() {
	f := j.trust.Founding
	if f == nil {
		j.notProven("that the parameters, the pool and the coordinators belong to the cluster: the genesis was not given")
	} else {
		expect(j, "Simulated", f.Simulated, j.t.Simulated)
		expect(j, "Params", f.Params, j.t.Params)
		j.checkRoster(f)
		j.foundingPool(f)
	}
	for i := range j.t.Coordinators {
		m := &j.t.Coordinators[i]
		expect(j, fmt.Sprintf("Coordinators[%d].ID", i), sha256.Sum256(m.Key), m.ID)
		if i > 0 && bytes.Compare(j.t.Coordinators[i-1].ID[:], m.ID[:]) >= 0 {
			j.deviate(fmt.Sprintf("Coordinators[%d].ID", i), "ids in ascending order", show(m.ID))
		}
	}
	if len(j.t.Coordinators) == 0 {
		j.deviate("Coordinators", "at least one coordinator", "none")
	}
	expect(j, "Pool.Name", j.b.Terms.Pool, j.t.Pool.Name)
	j.checkPrices()
	if j.has(build.RuleOneProfile) && j.b.Profile.Number == 0 {
		j.deviate("Build.Profile.Number", "at least 1", "0")
	} else if j.has(build.RuleOneProfile) && j.b.Contest == nil {
		j.notChecked("that pool %q had the sandbox profile %v, and that the workers offered this profile: only the farm's log shows that", j.t.Pool.Name, j.b.Profile)
	}
}

// repriced returns pool p with the prices of Build.Prices, which the admin set. A spot pool also gets the rate rules that
// follow from the build's rules and prices.
func (j *judge) repriced(p build.Pool) build.Pool {
	if p.Lane == build.LaneSpot {
		p.Rate = j.spotRates()
	}
	if x, s := j.b.Prices, &p.Settings; x.Set && p.Lane == build.LaneRate {
		p.Rate.ValidatorRate = x.ValidatorRate
	} else if x.Set {
		s.OwnFees, s.AuctioneerFee, s.ValidatorFee, s.UploadFee = true, x.AuctioneerFee, x.ValidatorFee, x.UploadFee
	}
	return p
}

// checkPrices checks the prices that the admin set for the build (Build.Prices). They must match the pool in the
// transcript, and that type of pool must allow the admin to set them.
func (j *judge) checkPrices() {
	x, lane := j.b.Prices, j.t.Pool.Lane
	if !x.Set {
		return
	}
	want := j.repriced(j.t.Pool)
	fits := lane == build.LaneRate && x.AuctioneerFee|x.ValidatorFee|x.UploadFee == 0 || (lane == build.LaneSpot || lane == build.LaneBatch) && x.ValidatorRate == 0
	fits = fits || lane == build.LaneSpot && j.has(build.RuleSizedCeiling) && x.ValidatorRate > 0 && x.ValidatorRate <= 1<<36 // the ceiling's rate
	fits = fits && (x.SpotRate == 0 || lane == build.LaneSpot && j.has(build.RuleSpotRate))
	if !fits || want.Settings != j.t.Pool.Settings || want.Rate != j.t.Pool.Rate {
		j.deviatef("Build.Prices", "prices that match the pool's settings and lane (only spot, batch and rate pools can have these prices)", "%+v", x)
	}
	j.notChecked("that the admin had set these prices for pool %q: only an audit of the log can check this", j.t.Pool.Name)
}

func (j *judge) foundingPool(f *Founding) {
	for i := range f.Pools {
		if f.Pools[i].Name != j.t.Pool.Name {
			continue
		}
		if want := j.repriced(f.Pools[i]); !bytes.Equal(wire.Encode(&want), wire.Encode(&j.t.Pool)) {
			j.deviate("Pool", fmt.Sprintf("the genesis' pool %q: %+v", want.Name, want), fmt.Sprintf("%+v", j.t.Pool))
		}
		return
	}
	j.notProven("that pool %q has the recorded rules: the pool was created after the genesis, so only the log shows them", j.t.Pool.Name)
}

func sameRecords(a, b []build.Coordinator) bool {
	return slices.EqualFunc(a, b, func(x, y build.Coordinator) bool {
		return bytes.Equal(wire.Encode(&x), wire.Encode(&y))
	})
}

// checkParties checks that the list of participants has exactly the accounts that the record names, each with a valid key.
func (j *judge) checkParties() {
	named := map[[32]byte]bool{j.b.Requester: true}
	for i := range j.b.Bids {
		named[j.b.Bids[i].Worker] = true
	}
	for i := range j.b.Attempts {
		named[j.b.Attempts[i].Worker] = true
	}
	for i := range j.b.Penalties {
		named[j.b.Penalties[i].Worker] = true
	}
	j.operators = map[[32]byte]string{}
	for i := range j.t.Parties {
		p := &j.t.Parties[i]
		field := fmt.Sprintf("Parties[%d]", i)
		j.partyKey(field, p)
		if i > 0 && bytes.Compare(j.t.Parties[i-1].ID[:], p.ID[:]) >= 0 {
			j.deviate(field+".ID", "ids in ascending order", show(p.ID))
		}
		if !named[p.ID] {
			j.deviate(field+".ID", "a participant of the build", show(p.ID))
		}
		delete(named, p.ID)
		j.operators[p.ID] = p.Operator
	}
	if len(named) > 0 {
		j.deviatef("Parties", "all participants of the build", "%d are missing", len(named))
	}
}

// partyKey checks that a participant's key is its account's first key, whose SHA-256 is the account's id, or a replacement from the log.
func (j *judge) partyKey(field string, p *build.Party) {
	switch {
	case sha256.Sum256(p.Key) == p.ID:
	case j.trust.Keys == nil:
		j.notProven("that the recorded key belongs to %s: the account was opened with another key, and the log's key changes were not given", j.who(p.ID))
	case !slices.ContainsFunc(j.trust.Keys[p.ID], func(key []byte) bool { return bytes.Equal(key, p.Key) }):
		j.deviatef(field+".Key", "the account's first key, or a key that replaced it", "a key with SHA-256 %x", sha256.Sum256(p.Key))
	}
}

// domainOf returns the independent party that a worker belongs to in this pool: its operator or its machine.
func (j *judge) domainOf(worker [32]byte) (string, bool) {
	for i := range j.t.Parties {
		if p := &j.t.Parties[i]; p.ID == worker {
			if j.t.Pool.Domain == build.DomainMachine {
				return p.Machine, true
			}
			return p.Operator, true
		}
	}
	return "", false
}
