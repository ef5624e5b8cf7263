package service

import (
	"context"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// command holds the facts about an action that are needed to find earlier
// builds of the same command.
type command struct {
	key      build.ID // buildsize.Key; zero if the store has lost the action
	withheld bool
}

// candidate is a build that may be an earlier build of a command.
type candidate struct {
	id     build.ID
	action cas.Digest
	own    bool
}

// earlierBuilds lists the caller's decided builds of one command, newest first. A CI job has a new account each
// time, so a job's list also includes the builds of other jobs, except builds whose commands are withheld from the
// public. Unless project is nil, the list has only the builds of that project.
func (s *Server) earlierBuilds(ctx context.Context, key []byte, project *string, limit int) (*gavelv1.ListBuildsResponse, error) {
	caller, leave, err := s.admit(ctx, s.pending)
	if err != nil {
		return nil, err
	}
	defer leave()
	if err := s.RequireAdmission(ctx, caller); err != nil { // ListBuilds is open to strangers, but the log has no commands
		return nil, err
	}
	wanted, err := id32("command", key)
	if err != nil {
		return nil, err
	}
	var all []candidate
	payer := caller
	s.FSM.Read(func(st *raftfsm.State) {
		all = candidates(st, caller)
		if job, ok := st.Job(caller); ok {
			payer = job.Payer
		}
	})
	out, reads := &gavelv1.ListBuildsResponse{}, 0
	for _, c := range all {
		known, ok := s.Blobs.commands.Get(c.action)
		if !ok && reads < maxCommandsRead {
			known, reads = s.Blobs.commandOf(ctx, c.action), reads+1
		}
		if known.key != wanted || known.withheld && !c.own || project != nil && !s.boughtFor(c.id, payer, *project) {
			continue
		}
		s.FSM.Read(func(st *raftfsm.State) {
			if b, ok := st.Build(c.id); ok {
				out.Builds = append(out.Builds, s.view(caller, b, st))
			}
		})
		if len(out.Builds) == limit {
			break
		}
	}
	return out, nil
}

// boughtFor reports whether a payer has bought a build for a project. It never matches the project of another payer,
// whose names are private.
func (s *Server) boughtFor(id, payer build.ID, project string) bool {
	purchase, named := s.Purposes.Here(id)
	return purchase.Project == project && (!named || purchase.Payer == payer)
}

// candidates returns the builds that may belong to an account's history, newest first. For a CI job these include
// the builds of running jobs with the same CI rule. They also include the builds of all finished jobs, because the
// farm state no longer knows which rule a finished job had.
func candidates(st *raftfsm.State, account build.ID) (out []candidate) {
	job, isJob := st.Job(account)
	for _, b := range st.Builds() {
		if b.Verdict == 0 || b.Contest != nil || b.Order != (build.ID{}) || b.Terms.Size.Rows > 0 {
			continue
		}
		own := b.Requester == account
		if !own {
			other, running := st.Job(b.Requester)
			if _, open := st.Account(b.Requester); !isJob || b.Isolated || open && (!running || other.Rule != job.Rule) {
				continue
			}
		}
		out = append(out, candidate{b.ID, cas.OfSum(b.Terms.ActionDigest, int64(b.Terms.ActionBytes)), own})
	}
	return out
}

// commandOf reads an action that the farm has accepted, and returns and caches the facts about its command.
func (b *Blobs) commandOf(ctx context.Context, d cas.Digest) (c command) {
	var a *action.Action
	raw, encoded, err := readEncoded(ctx, b.store, d)
	if err == nil {
		a, err = action.Decode(raw, encoded)
	}
	if err == nil {
		c = command{buildsize.Key(a), a.Salt != nil}
	}
	if err == nil || ctx.Err() == nil && !cas.StoreFailed(err) {
		b.commands.Add(d, c)
	}
	return c
}

// checkSize refuses terms whose size contradicts their action.
func (b *Blobs) checkSize(ctx context.Context, t *build.Terms, a *action.Action, pool *build.Pool) build.Outcome {
	var rows []*action.Action
	var err error
	if t.Size.Declared() && a.Rows() > 0 {
		rows, err = a.ReadRows(func(d cas.Digest) ([]byte, error) { return cas.ReadAll(ctx, b.store, d) })
	}
	if err != nil {
		return build.Refuse(build.CodeRefused, "the build's inputs cannot be used: %v", err)
	}
	if err := buildsize.Check(t.Size, a, rows, pool); err != nil {
		return build.Refuse(build.CodeRefused, "%v", err)
	}
	return build.Outcome{}
}
