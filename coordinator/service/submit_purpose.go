package service

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/ciruns"
	"gavel/internal/base/shortid"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// proposeWithPurpose proposes a command. For a submission that makes a build, it first stores the purpose, so that a crash
// leaves no build without it.
//
// The row's key is the id that follows from the signed command and its sender. So no other account can name the build, and
// a request that joins a build or gets its cached result cannot rename it.
func (s *Server) proposeWithPurpose(ctx context.Context, m *build.Command, purpose api.Purpose) (build.Outcome, uint64, error) {
	var t build.Terms
	if m.Type != build.TypeSubmit || s.Purposes == nil || wire.Decode(m.Payload, &t) != nil {
		return s.propose(ctx, m)
	}
	id, p := build.BuildID(s.cluster, m.Sender, m.Request, &t), ciruns.Purchase{Payer: m.Sender, Purpose: purpose}
	var judged raftfsm.Submission
	var paidByAnother bool
	s.FSM.Read(func(st *raftfsm.State) {
		if job, ok := st.Job(m.Sender); ok {
			pool, known := st.Pool(t.Pool)
			p.Payer, paidByAnother = job.Payer, known && pool.Lane != build.LaneHouse
		}
		judged = st.Submission(m.Sender, m.Request, &t)
	})
	p.Purpose = s.purposeOfTry(ctx, t.Replaces, p)
	if p.Purpose == (api.Purpose{}) && !paidByAnother {
		return s.propose(ctx, m)
	}
	makesBuild := judged.Outcome.Code == build.Done && !judged.Taken && !judged.Answered && !judged.Joined
	if makesBuild {
		s.storePurchase(ctx, id, p)
	}
	out, index, err := s.propose(ctx, m)
	if !makesBuild && err == nil && out.Code == build.Done && out.Subject == id { // the command was repeated, or the farm state has changed
		s.storePurchase(ctx, id, p)
	}
	return out, index, err
}

// purposeOfTry returns the purpose of the earlier try if it has one and the same payer. Otherwise it returns p's own.
func (s *Server) purposeOfTry(ctx context.Context, earlier build.ID, p ciruns.Purchase) api.Purpose {
	if earlier == (build.ID{}) {
		return p.Purpose
	}
	ctx, cancel := context.WithTimeout(ctx, purposeTimeout)
	defer cancel()
	found, err := s.Purposes.Get(ctx, earlier)
	if err != nil {
		s.Log.Warn("the project, job and commit of an earlier try cannot be read", "build", shortid.Of(earlier), "error", err)
	}
	if first := found[earlier]; first.Payer == p.Payer && first.Purpose != (api.Purpose{}) {
		return first.Purpose
	}
	return p.Purpose
}

// storePurchase only logs a failure, because a build matters more than its names. A row that only this machine has
// reaches the other coordinators when they next compare their stores.
func (s *Server) storePurchase(ctx context.Context, id build.ID, p ciruns.Purchase) {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), purposeTimeout)
	defer cancel()
	if err := s.Purposes.Put(ctx, id, p); err != nil {
		s.Log.Warn("the project, job and commit of a build are not stored on a majority of the coordinators", "build", shortid.Of(id), "error", err)
	}
}

// ReadsPurchasesOf reports whether a caller may see what an account has paid for. Only that account and the admin may.
func (s *Server) ReadsPurchasesOf(caller, payer build.ID) (allowed bool) {
	s.FSM.Read(func(st *raftfsm.State) { allowed = caller == payer || caller == build.AccountID(st.Genesis().AdminKey) })
	return allowed
}

// readPurposes returns a purpose for each build. It is empty if the caller may not read it.
func (s *Server) readPurposes(ctx context.Context, caller build.ID, builds [][]byte) (_ *gavelv1.BooksResponse, err error) {
	if len(builds) > api.MaxPurposes {
		return nil, status.Errorf(codes.InvalidArgument, "%d builds in one call, at most %d are allowed", len(builds), api.MaxPurposes)
	}
	ids := make([]build.ID, len(builds))
	for i, raw := range builds {
		if ids[i], err = id32("build", raw); err != nil {
			return nil, err
		}
	}
	leave, err := s.enter(s.pending, caller)
	if err != nil {
		return nil, err
	}
	defer leave()
	found, err := s.Purposes.Get(ctx, ids...)
	if err != nil {
		s.Log.Warn("the projects, jobs and commits of builds cannot be read", "error", err)
		return nil, status.Errorf(codes.Unavailable, "%s cannot read them at the moment: try again", s.Name)
	}
	out := new(gavelv1.BooksResponse)
	for _, id := range ids {
		shown := new(gavelv1.Purpose)
		if p := found[id]; p.Purpose != (api.Purpose{}) && s.ReadsPurchasesOf(caller, p.Payer) {
			shown = p.Proto()
		}
		out.Purposes = append(out.Purposes, shown)
	}
	return out, nil
}
