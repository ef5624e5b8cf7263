package service

import (
	"math/rand/v2"
	"strings"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

func builtNotes(batch uint64, invocation string, n int) *gavelv1.InvocationNotes {
	rng := rand.New(rand.NewPCG(batch, 0))
	out := &gavelv1.InvocationNotes{Batch: batch}
	for range n {
		out.Notes = append(out.Notes, &gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_BUILT, Invocation: invocation, RunMillis: 1 + rng.Int64N(1e6)})
	}
	return out
}

func TestNotesAreTheirAccountsAlone(t *testing.T) {
	f := newFarm(t)
	own := gavelv1.NewInvocationsClient(f.requester.CASConn())
	notes := builtNotes(1, "run", 3)
	notes.Notes[0].Target, notes.Notes[0].Build = strings.Repeat("é", 1e4), make([]byte, 1e4)
	for range 2 { // as after a lost answer
		_, err := own.Note(t.Context(), notes)
		check(t, err)
	}
	got, err := f.server.TeamInvocations(As(t.Context(), f.requester.ID()), "")
	if err != nil || len(got) != 1 || f.server.Bazel.Load(t.Context(), got[0]) != nil || got[0].Built != 3 || proto.Size(got[0].Actions[0]) > 200 {
		t.Errorf("the requester sees %v, %v", got, err)
	}
	if got, _ := f.server.TeamInvocations(As(t.Context(), f.workers[0].ID()), ""); len(got) > 0 {
		t.Errorf("another account sees %v", got)
	}
	if _, err := gavelv1.NewInvocationsClient(f.dial("nobody").CASConn()).Note(t.Context(), notes); status.Code(err) != codes.PermissionDenied {
		t.Errorf("a key without an account: %v", err)
	}
	if _, err := own.Pass(t.Context(), &gavelv1.PassedNotes{Account: idBytes(f.workers[0].ID()), Notes: notes}); err == nil {
		t.Error("a requester passed notes on for another account")
	}
}

func TestNamesNeedAnAccountAndWholeIDs(t *testing.T) {
	f := newFarm(t)
	for want, c := range map[codes.Code]struct {
		as  gavelv1.InvocationsClient
		ids [][]byte
	}{
		codes.OK:               {gavelv1.NewInvocationsClient(f.requester.CASConn()), [][]byte{make([]byte, 32)}},
		codes.InvalidArgument:  {gavelv1.NewInvocationsClient(f.requester.CASConn()), [][]byte{{1}}},
		codes.PermissionDenied: {gavelv1.NewInvocationsClient(f.dial("nobody").CASConn()), nil},
	} {
		if got, err := c.as.Names(t.Context(), &gavelv1.NamesRequest{Builds: c.ids}); status.Code(err) != want || len(got.GetNotes()) > 0 {
			t.Errorf("got %v, %v, want no name and %v", got, err, want)
		}
	}
}

// Coordinators copy invocations to each other, and one of an earlier release cannot read a branch.
func TestBranchesAreStoredOnlyUnderTheirRule(t *testing.T) {
	for rules, want := range map[build.Rules]string{build.RulesTolerant: "", build.NewestRules: "main"} {
		f, notes := newFarmUnder(t, rules), builtNotes(1, "run", 1)
		notes.Notes = append(notes.Notes, &gavelv1.InvocationNote{Kind: gavelv1.InvocationNote_KIND_BRANCH, Invocation: "run", Detail: "main"})
		check(t, f.server.TakeNotes(t.Context(), f.requester.ID(), notes))
		if got, err := f.server.TeamInvocations(As(t.Context(), f.requester.ID()), ""); err != nil || len(got) != 1 || got[0].Branch != want {
			t.Errorf("rules %d: %v, %v; want the branch %q", rules, got, err, want)
		}
	}
}
