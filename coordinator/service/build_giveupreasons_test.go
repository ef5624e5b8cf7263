package service

import (
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// A requester read only "every machine that could have built it gave up".
func TestOnlyTheRequesterReadsWhyWorkersGaveUp(t *testing.T) {
	f, ctx := newFarm(t), t.Context()
	p := newProject(t, "int main(){}")
	id := f.submit(p, "house")
	giveUp := func(text string) {
		t.Helper()
		f.draw()
		holders, leases := f.assignments(id)
		say := func(by *party, text string, want codes.Code) {
			t.Helper()
			_, err := f.server.GiveReason(As(ctx, by.ID()), &gavelv1.GiveReasonRequest{Build: id[:], Lease: leases[0][:], Text: text})
			if (status.Code(err) == codes.OK) != (want == codes.OK) {
				t.Fatalf("saying %q gives %v, want %v", text, err, want)
			}
		}
		say(f.stranger, "forged", codes.PermissionDenied)
		say(holders[0], text, codes.OK)
		say(holders[0], "a second reason", codes.OK)
		f.Do(holders[0].Key, build.TypeAbandon, &build.LeaseRef{Build: id, Lease: leases[0]})
		say(holders[0], "too late", codes.FailedPrecondition)
	}
	giveUp("no\nsandbox\x1b")
	f.draw()
	holders, leases := f.assignments(id)
	f.commit(p, holders[0], id, leases[0], result("x"), attest.RoleBuilder)
	giveUp("no image")

	in := &gavelv1.GetBuildRequest{Build: id[:]}
	got, err := f.requester.Farm().GetBuild(ctx, in)
	check(t, err)
	views := []*gavelv1.Build{got}
	for watched, err := range f.requester.WatchBuild(ctx, id) {
		check(t, err)
		views = append(views, watched)
		break
	}
	for _, v := range views {
		if a := v.Attempts; a[0].GaveUp != "no sandbox" || a[1].GaveUp != "" || a[2].GaveUp != "no image" {
			t.Errorf("the requester reads %v", a)
		}
	}
	if got, err = f.stranger.Farm().GetBuild(ctx, in); err != nil || got.Attempts[0].GaveUp != "" {
		t.Errorf("a stranger reads %v, %v", got.GetAttempts(), err)
	}
}
