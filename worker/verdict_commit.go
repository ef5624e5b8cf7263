package worker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/internal/protocol/saltedhash"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// conclude prepares the commitment to the result p. It creates and signs the opening (the data to reveal later) with the
// given nonce, and encrypts a copy for the coordinators. All of this is on disk when conclude returns.
func (w *executor) conclude(l assignment, j *Job, p *Product, nonce build.ID, r *attemptRecord) error {
	o := build.Opening{
		Summary: p.Manifest.Summarise(), StartedWallMillis: p.Started.UnixMilli(), FinishedWallMillis: p.Finished.UnixMilli(), Nonce: nonce,
		Findings: p.Findings, Warm: p.Warm, Work: build.Work{Millis: workMillis(j.Rules, p.ran)},
	}
	if l.salts {
		o.Work.Salted = p.Salted
	}
	leftOut, err := addRowsAndAnnex(l, j, p, &o)
	if err != nil {
		return err
	}
	if o.Signature, err = w.attester.sign(j, p, &o); err != nil {
		return err
	}
	commitment := o.Commitment(w.farm, w.id, j.Build)
	lodged, err := w.lodge(l, commitment, &o)
	if err != nil {
		return err
	}
	*r = attemptRecord{
		Build: j.Build, Action: l.resoldAs(), Builder: j.Builder, Class: j.class, Commitment: commitment, Lodged: lodged,
		LeftOut: leftOut, Opening: o, LeaseMillis: l.timeoutMillis, WallMillis: time.Now().UnixMilli(),
	}
	if leftOut != "" || l.rows.plan != "" || p.Annex != nil || p.Warm {
		r.Action = build.ID{} // never sell this result again: it may lack rows, have one requester's side outputs, or come from a warm build
	}
	return w.kept.save(j.Lease, p.localResult(j), r)
}

// commit sends the commitment until the farm accepts or refuses it. It does not wait for the reply to the Start command, so the farm may refuse the
// commitment because Start is late or was lost in a crash. In that case commit sends Start and then the commitment again.
func (w *executor) commit(ctx context.Context, l assignment, r *attemptRecord) error {
	m := &build.Commit{Build: l.build, Lease: l.id, Commitment: r.Commitment, Lodged: r.Lodged, LeftOut: r.LeftOut}
	err := w.classes.asClass(ctx, r.Class, func() error {
		err := w.send(ctx, build.TypeCommit, m, l)
		if no := (*api.RefusedError)(nil); !errors.As(err, &no) || no.Code != build.CodeWrongState {
			return w.ignoreRefusal(err, build.TypeCommit, l)
		}
		if err := w.sendStart(ctx, l); err != nil {
			return err
		}
		return w.sendOrLog(ctx, build.TypeCommit, m, l)
	})
	if err != nil {
		return err
	}
	w.log.Info("committed", "build", full(l.build), "lease", short(l.id), "commitment", short(r.Commitment))
	return nil
}

// A lodger encrypts an opening (the data behind a commitment) for the coordinators. The recipients are the
// coordinators that the farm had when the build began. See seal.Lodgement.
type lodger func(l assignment, commitment build.ID, o *build.Opening) ([]byte, error)

// rosterSource provides the history of a farm's lists of coordinators (rosters). Calling Info fetches the newest lists.
type rosterSource interface {
	Rosters() build.Rosters
	Info(context.Context) (*gavelv1.InfoResponse, error)
}

// foundersOf returns the coordinators that are listed in the farm's genesis file.
func foundersOf(info *gavelv1.InfoResponse) ([]build.Coordinator, error) {
	g, err := dossier.ReadGenesis(info.Genesis)
	if err != nil {
		return nil, err
	}
	if g.Digest() != build.ID(info.Cluster) {
		return nil, errors.New("the coordinator sent a genesis file that belongs to another farm")
	}
	return g.Coordinators, nil
}

// lodgerFor returns a function that encrypts, for the farm's coordinators, the data behind a commitment. The recipients
// are the coordinators that the farm had when the build began. If the worker does not know that list (roster) yet, the
// function fetches it. The function works until ctx ends.
func lodgerFor(ctx context.Context, cluster build.ID, founders []build.Coordinator, farm rosterSource) lodger {
	return func(l assignment, commitment build.ID, o *build.Opening) ([]byte, error) {
		if l.roster > uint64(len(farm.Rosters())) {
			if _, err := farm.Info(ctx); err != nil {
				return nil, err
			}
		}
		members := farm.Rosters().At(l.roster, founders)
		if members == nil {
			return nil, fmt.Errorf("the build began under coordinator roster %d, but the farm does not list that roster", l.roster)
		}
		return seal.Lodgement(members, cluster, l.build, l.id, commitment, o)
	}
}

// salted returns a digest of the result's output files and the given salt, which proves that the worker has the files.
// It fails if a file does not match the manifest, because the farm fines a worker for a wrong digest.
func (p localResult) salted(ctx context.Context, salt build.ID) (build.ID, error) {
	sums, err := saltedhash.Sums(ctx, p.manifest, p.open, salt)
	if err != nil {
		return build.ID{}, err
	}
	return sums[0], nil
}

// salt sets p.Salted, a digest of the outputs that is salted for this build and worker. The digest proves that the
// worker has the outputs. salt does nothing if the assignment needs no such digest, or if the Executor has set it
// already.
func (w *executor) salt(ctx context.Context, l assignment, j *Job, p *Product) (err error) {
	if l.salts && p.Salted == (build.ID{}) {
		p.Salted, err = p.localResult(j).salted(ctx, build.Salt(w.farm, l.build, w.id))
	}
	if err != nil && ctx.Err() == nil {
		return fmt.Errorf("%w: %w", errUnfit, err)
	}
	return err
}

// saltedDigest returns the salted digest of an assignment's stored result.
func (k *keptResults) saltedDigest(assignment, salt build.ID) (build.ID, error) {
	p, err := k.readResult(assignment)
	if err != nil {
		return build.ID{}, err
	}
	return p.salted(context.Background(), salt)
}
