package raftfsm

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// uncertifiedBuild is a settled build whose transcript is not certified yet.
type uncertifiedBuild struct{ Build, Transcript ID }

// Code encodes or decodes the value in its canonical form.
func (w *uncertifiedBuild) Code(c *wire.Coder) { c.Bytes32(&w.Build); c.Bytes32(&w.Transcript) }

// certificates is a queue of settled builds whose transcripts one group of coordinators must sign. The
// group is currently asked to sign the first Certifying builds in Waiting.
type certificates struct {
	Waiting    []uncertifiedBuild
	Certifying uint32
}

// Code encodes or decodes the value in its canonical form.
func (q *certificates) Code(c *wire.Coder) {
	wire.Records(c, &q.Waiting, MaxUnderWay+MaxSettled)
	c.U32(&q.Certifying)
	if c.Decoding() && int(q.Certifying) > len(q.Waiting) {
		c.Refuse("the certificate queue counts more builds as being certified than it contains")
	}
}

// add queues builds for their certificate.
func (q *certificates) add(w ...uncertifiedBuild) { q.Waiting = append(q.Waiting, w...) }

// uncertified returns how many settled builds are waiting for a certificate.
func (q *certificates) uncertified() int { return len(q.Waiting) }

// Uncertified lists the settled builds that wait for their certificates. They are not in the log yet.
func (s *State) Uncertified() (ids []ID) {
	add := func(q *certificates) {
		for _, w := range q.Waiting {
			ids = append(ids, w.Build)
		}
	}
	add(s.evidence.queue())
	for _, o := range s.oldGroups.all() {
		add(&o.certificates)
	}
	return ids
}

// certifyNext asks the group to certify the oldest settled builds, unless an earlier request is still pending.
func (q *certificates) certifyNext() {
	if q.Certifying == 0 {
		q.Certifying = uint32(min(len(q.Waiting), build.MaxCertified))
	}
}

// certifying returns the transcripts that the group is asked to sign.
func (q *certificates) certifying() (transcripts []ID) {
	for i := range q.Waiting[:q.Certifying] {
		transcripts = append(transcripts, q.Waiting[i].Transcript)
	}
	return transcripts
}

// certificateDemand returns the request for the group signature that certifies the oldest settled builds. It returns
// false if no such request is pending.
func (q *certificates) certificateDemand() (Demand, bool) {
	if q.Certifying == 0 {
		return Demand{}, false
	}
	return Demand{Purpose: build.PurposeCertificate, Build: build.CertificateSubject(q.certifying())}, true
}

// certified records that the coordinators have signed the transcripts of the builds at the front of the queue. For each
// of these builds, it passes an item for the transparency log to the callback `leave`. It then removes the builds from
// the queue.
func (q *certificates) certified(signature [48]byte, leave func(Item)) {
	transcripts := q.certifying()
	for _, w := range q.Waiting[:q.Certifying] {
		leave(Item{Certified: &CertifiedItem{w.Build, w.Transcript, build.Certificate{Transcripts: transcripts, Signature: signature}}})
	}
	q.Waiting = append([]uncertifiedBuild(nil), q.Waiting[q.Certifying:]...)
	q.Certifying = 0
}
