package service

import (
	"bytes"
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// clusterName is the name under which clients ask for the cluster's own key. No account can
// have this name.
const clusterName = "cluster"

// accountOf returns the account to which a key belongs. key is the key's AccountID. A revoked or replaced key is
// an error. For an unknown key, accountOf returns the key's own id, because an account opened with that key gets
// this id.
func accountOf(fsm *raftfsm.FSM, key build.ID) (account build.ID, err error) {
	fsm.Read(func(st *raftfsm.State) {
		owner, current, known := st.KeyOwner(key)
		switch {
		case known && !current && st.KeyRevoked(owner):
			err = status.Errorf(codes.Unauthenticated, "the key of %s was revoked: the admin can replace it (gavel keys rotate)", st.Name(owner))
		case known && !current:
			err = status.Errorf(codes.Unauthenticated, "%s has another key%s, so the key that you used no longer works. Pass the new key with --key, and keep the old one for older backups (gavel keys history %s shows both keys)", st.Name(owner), replacedSince(st, owner, key), st.Name(owner))
		case known:
			account = owner
		default:
			account = key
		}
	})
	return account, err
}

// replacedSince returns " since " and the time at which a key was replaced, or "" if
// the state no longer has that time.
func replacedSince(st *raftfsm.State, owner, key build.ID) string {
	for _, e := range st.KeyEvents(owner) {
		if !e.Revoked && build.AccountID(e.OldKey) == key {
			return " since " + time.UnixMilli(e.WallMillis).UTC().Format(time.RFC3339)
		}
	}
	return ""
}

// Self returns the account of the caller's key. If this node does not know the key, the node may not have applied
// a recent key rotation yet. In that case Self repeats the lookup after this node has applied all entries
// committed before the call.
func (s *Server) Self(ctx context.Context, in *gavelv1.SelfRequest) (*gavelv1.SelfResponse, error) {
	account, err := s.Caller(ctx)
	if err != nil {
		return nil, err
	}
	if s.hasAccount(account) {
		out := &gavelv1.SelfResponse{Account: idBytes(account), Known: true}
		s.FSM.Read(func(st *raftfsm.State) {
			job, isJob := st.Job(account)
			out.JobEnded = isJob && (job.Ended || s.now().UnixMilli() >= job.UntilWallMillis) // an idle farm ends it later
			out.Admission, out.Name = ownAdmission(st, account), st.Name(account)
			out.Machine = machineToJoin(st, account, in)
		})
		return out, nil
	}
	leave, err := s.enter(s.pending, account)
	if err != nil {
		return nil, err
	}
	defer leave()
	if err := s.CatchUp(ctx); err != nil {
		return nil, err
	}
	if account, err = s.Caller(ctx); err != nil {
		return nil, err
	}
	out := &gavelv1.SelfResponse{Account: idBytes(account)}
	s.FSM.Read(func(st *raftfsm.State) {
		out.Admission = ownAdmission(st, account)
		out.Machine = machineToJoin(st, account, in)
		if a, known := st.Account(account); known {
			out.Known, out.Name = true, a.Name
		}
	})
	return out, nil
}

func (s *Server) hasAccount(id build.ID) (known bool) {
	s.FSM.Read(func(st *raftfsm.State) { _, known = st.Account(id) })
	return known
}

// Keys returns the history of each account's keys. A caller may use a revoked key for this call, so that the key's
// owner can learn of the revocation. If the farm is private and its transparency log is not public, a caller with a
// revoked key gets only the history of its own account.
func (s *Server) Keys(ctx context.Context, in *gavelv1.KeysRequest) (*gavelv1.KeysResponse, error) {
	caller, err := api.Authenticate(ctx, s.cluster, api.AudienceFarm, s.now())
	if err != nil {
		return nil, err
	}
	private := !s.LogIsPublic()
	var former bool
	s.FSM.Read(func(st *raftfsm.State) {
		if owner, current, known := st.KeyOwner(caller); known {
			caller, former = owner, !current
		}
	})
	if !former {
		if err := s.admitToMethod(ctx, caller); err != nil {
			return nil, err
		}
	}
	out := &gavelv1.KeysResponse{}
	s.FSM.Read(func(st *raftfsm.State) {
		ids := []build.ID{build.ClusterKeyID(s.cluster)}
		for _, a := range st.Accounts() {
			ids = append(ids, a.ID)
		}
		if former && private {
			ids = []build.ID{caller}
		}
		for _, id := range ids {
			h := keyHistory(st, id)
			if in.Name == "" && len(h.Events) > 0 || in.Name != "" && h.Name == in.Name {
				out.Keys = append(out.Keys, h)
			}
		}
	})
	if in.Name != "" && len(out.Keys) == 0 {
		return nil, status.Errorf(codes.NotFound, "there is no account %q here: gavel account lists the accounts", in.Name)
	}
	slices.SortFunc(out.Keys, func(a, b *gavelv1.KeyHistory) int { return bytes.Compare(a.Account, b.Account) })
	return out, nil
}

func keyHistory(st *raftfsm.State, id build.ID) *gavelv1.KeyHistory {
	h := &gavelv1.KeyHistory{Account: idBytes(id), Name: clusterName, Role: clusterName, Key: slices.Clone(st.ClusterKey()), Revoked: st.KeyRevoked(id)}
	if a, ok := st.Account(id); ok {
		h.Name, h.Role, h.Key = a.Name, a.Role.String(), slices.Clone(a.Key)
	}
	for _, e := range st.KeyEvents(id) {
		h.Events = append(h.Events, &gavelv1.KeyEvent{
			OldKey: slices.Clone(e.OldKey), NewKey: slices.Clone(e.NewKey), Revoked: e.Revoked, Reason: e.Reason, By: st.Name(e.By),
			FarmMillis: e.FarmMillis, WallMillis: e.WallMillis, Index: e.Index,
		})
	}
	return h
}
