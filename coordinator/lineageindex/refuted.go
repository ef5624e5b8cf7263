package lineageindex

import (
	"bytes"
	"context"

	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
)

// An unchecked or warm result is refuted if the caller's account or team later gets another result from a cold, confirmed run of the same
// action with the same tools. gavel confirm makes such runs. Proofs, the signer and the caches all apply this rule through question.rival.

// contradicted checks the claim that p's run made the file. It looks for another run that refutes p's run and whose
// result lacks the file. If there is none, it returns p unchanged. Otherwise it returns a producer that is marked as
// refuted, and that names the step of the refuting run.
func (q *question) contradicted(file lineage.Sum, p producer) (producer, error) {
	against, err := q.rival(p.run, func(m *build.Manifest) bool {
		return namesOf(m)[file] != ""
	})
	if against == nil {
		return p, err
	}
	against.Refuted, against.Assurance = true, p.Assurance
	p.wrong, err = q.Index.result(p.key)
	p.run, p.right = against, own
	return p, err
}

// Refuted reports whether another run has shown the delivered result of a step to be wrong. The answer is given from
// the viewpoint of the given account. Refuted does not wait for the index to catch up. A step that has expired from the
// index counts as refuted, because a run that refuted it may have expired too.
func (s *Server) Refuted(ctx context.Context, account build.ID, step lineage.Step) (bool, error) {
	if expired, err := s.Index.expired(step.Build); expired || err != nil {
		return expired, err
	}
	r, err := s.Index.delivered(step)
	if r == nil || err != nil {
		return false, err
	}
	q := s.ask(ctx, account)
	against, err := q.rival(r, func(m *build.Manifest) bool {
		was, err := s.Index.result(r.key)
		return err == nil && bytes.Equal(was.Bytes(), m.Bytes())
	})
	if err == nil {
		err = q.failed
	}
	return against != nil, err
}

// rival looks for a run that refutes r: a run of the same action that validators have reproduced, and that has a
// different result. It returns nil if there is none. It considers only runs for whose owner q.rightToOwner returns the
// access level `own`.
//
// The callback `agrees` reports whether a result supports r. If it returns true for any run that could refute r, then r
// stands, and rival returns nil.
func (q *question) rival(r *run, agrees func(*build.Manifest) bool) (against *run, _ error) {
	if !r.refutable() {
		return nil, nil
	}
	others, err := q.Index.reproduced(r.Action.SHA256)
	if err != nil {
		return nil, err
	}
	for _, other := range others {
		if q.rightToOwner(other.owner) != own || q.withStatus(other).Refuted || !other.canRefute(r) {
			continue
		}
		if m, err := q.Index.result(other.key); err != nil || agrees(m) {
			return nil, err
		}
		against = other
	}
	return against, nil
}

func (r *run) refutable() bool {
	return r.Assurance.Meets(assurance.Confirmed()) != nil && r.Assurance.Verdict != assurance.NotReproducible
}

// canRefute reports whether run r, which validators have reproduced, counts as evidence against the result of the run
// `other`. Two things are required. First, r must have run in an image, or with the same tools as `other`. Second, r
// must have been built cold, that is, without directories kept from earlier builds. An old index may hold runs that
// were not.
func (r *run) canRefute(other *run) bool {
	return r.Assurance.Meets(assurance.Order{Tools: other.Assurance.Tools, Cold: true}) == nil
}
