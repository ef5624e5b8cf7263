package service

import (
	"context"
	"fmt"
	"slices"
	"testing"

	"google.golang.org/protobuf/encoding/prototext"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// validating returns a farm in which the first worker has built, and one of the two validators has begun.
func validating(t *testing.T) (f *farm, id build.ID, validators []build.ID) {
	f, p, id := awarded(t)
	f.commitSalted(p, id, "the binary", itself)
	holders, leases := f.assignments(id)
	f.Do(holders[0].Key, build.TypeStart, &build.LeaseRef{Build: id, Lease: leases[0]})
	return f, id, []build.ID{holders[0].ID(), holders[1].ID()}
}

// readings is all that a key can read of a farm, and how the farm answers its calls about each worker's assignment.
func (f *farm) readings(reader fsmtest.Key, id build.ID) (out []string) {
	s, ctx := f.server, As(f.t.Context(), reader.ID())
	note := func(m proto.Message, err error) { out = append(out, fmt.Sprint(prototext.Format(m), err)) }
	info, err := s.Info(ctx, &gavelv1.InfoRequest{})
	check(f.t, err)
	info.GroupKey = nil // it alone makes the draws differ
	note(info, nil)
	note(s.Accounts(ctx, &gavelv1.AccountsRequest{}))
	note(s.Workers(ctx, &gavelv1.WorkersRequest{}))
	note(s.Pools(ctx, &gavelv1.PoolsRequest{ReadsRules: uint32(build.NewestRules)}))
	note(s.Keys(ctx, &gavelv1.KeysRequest{}))
	note(s.GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]}))
	note(s.ListBuilds(ctx, &gavelv1.ListBuildsRequest{}))
	note(s.Attestations(ctx, &gavelv1.GetBuildRequest{Build: id[:]}))
	b, err := s.Find(ctx, id)
	check(f.t, err)
	impatient, cancel := context.WithCancel(ctx) // a call about an assignment that is not known waits for it
	cancel()
	for _, w := range f.workers {
		lease := build.LeaseID(id, w.ID(), 0)
		note(s.Deliver(impatient, &gavelv1.DeliverRequest{Build: id[:], Lease: lease[:]}))
		note(s.DeliverEarly(impatient, &gavelv1.DeliverEarlyRequest{Build: id[:], Lease: lease[:], Opening: wire.Encode(&build.Opening{})}))
		note(s.GiveReason(ctx, &gavelv1.GiveReasonRequest{Build: id[:], Lease: lease[:]}))
		out = append(out, fmt.Sprint(checkLogWriter(b, reader.ID(), lease, 0)))
		ref := &build.LeaseRef{Build: id, Lease: lease}
		out = append(out, fmt.Sprint(f.Apply(
			f.Command(reader, build.TypeStart, ref), f.Command(reader, build.TypeHeartbeat, ref), f.Command(reader, build.TypeAbandon, ref),
			f.Command(reader, build.TypeCommit, &build.Commit{Build: id, Lease: lease}),
		)))
	}
	return out
}

func TestStrangersReadTheSameWhoeverValidates(t *testing.T) {
	one, id, first := validating(t)
	other, _, second := validating(t)
	for slices.Contains(first, second[0]) { // two times in seven
		other, _, second = validating(t)
	}
	idle := one.workers[1+slices.IndexFunc(one.workers[1:], func(w *party) bool { return !slices.Contains(slices.Concat(first, second), w.ID()) })]
	for name, reader := range map[string]fsmtest.Key{
		"a key without an account": fsmtest.Key("nobody"), "another requester": one.stranger.Key, "the builder": one.workers[0].Key, "another worker": idle.Key,
	} {
		here, there := one.readings(reader, id), other.readings(reader, id)
		for i := range here {
			if here[i] != there[i] {
				t.Errorf("%s reads\n%s\nand after another draw\n%s", name, here[i], there[i])
			}
		}
	}
	if admin := fsmtest.Admin; slices.Equal(one.readings(admin, id), other.readings(admin, id)) {
		t.Error("the admin cannot tell the draws apart")
	}
}

func TestWhoSeesASeat(t *testing.T) {
	f, id, seats := validating(t)
	validator := f.workers[slices.IndexFunc(f.workers, func(w *party) bool { return w.ID() == seats[0] })]
	var stake int64
	var admit build.Admit
	f.FSM.Read(func(s *raftfsm.State) {
		b, _ := s.Build(id)
		w, _ := s.Worker(validator.ID())
		stake, admit = int64(b.Stake), build.Admit{Operator: w.Operator, Members: []build.Member{{Account: fsmtest.Key("colleague").ID()}}}
	})
	f.Do(fsmtest.Admin, build.TypeAdmit, &admit)
	f.Do(fsmtest.Key("colleague"), build.TypeOpen, &build.Open{Key: fsmtest.Key("colleague").PublicPKIX(), Name: "colleague"})
	for name, c := range map[string]struct {
		key       fsmtest.Key
		sees, all bool
	}{
		"itself": {validator.Key, true, true}, "its operator": {fsmtest.Key("colleague"), true, true}, "the admin": {fsmtest.Admin, true, true},
		"a coordinator": {fsmtest.Key("coordinator"), true, true}, "the requester": {f.requester.Key, true, false},
		"a stranger": {f.stranger.Key, false, false}, "the builder": {f.workers[0].Key, false, false},
	} {
		ctx := As(t.Context(), c.key.ID())
		workers, err := f.server.Workers(ctx, &gavelv1.WorkersRequest{})
		check(t, err)
		accounts, err := f.server.Accounts(ctx, &gavelv1.AccountsRequest{})
		check(t, err)
		for _, w := range workers.Workers {
			if build.ID(w.Id) == validator.ID() && ((w.Engaged == 1) != c.sees || w.SeatsHidden == c.all) {
				t.Errorf("%s sees the worker %v", name, w)
			}
		}
		var sum int64
		for _, a := range accounts.Accounts {
			sum += a.Available + a.Held + a.Stake
			if id := build.ID(a.Id); id == f.workers[0].ID() && a.Held != stake || id == validator.ID() && (a.Held == stake) != c.sees {
				t.Errorf("%s sees the account %v", name, a)
			}
		}
		if sum != accounts.Total || sum != accounts.Minted-accounts.Burned {
			t.Errorf("%s adds the accounts up to %d: %v", name, sum, accounts)
		}
	}
}
