package service

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/internal/testkit/fsmtest"
	"gavel/raftfsm/build"
)

// A revoked key once read a colleague's log to its end.
func TestOpenStreamsEndWithTheCallersAccess(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*farm, *party)
		want   codes.Code
	}{
		"dropped": {func(f *farm, _ *party) { f.listUsers() }, codes.PermissionDenied},
		"revoked": {func(f *farm, p *party) {
			f.asAdmin(build.TypeRevoke, &build.Revoke{Account: p.ID(), Key: p.ID()})
		}, codes.Unauthenticated},
		"replaced": {func(f *farm, p *party) {
			f.Apply(f.Command(p.Key, build.TypeRotate, rotation(f, p, fsmtest.Key("second"))))
		}, codes.Unauthenticated},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newPrivateFarm(t)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			f.listUsers("ben")
			ben := f.newcomer("ben")
			f.setTeam(nil, f.requester, ben)
			id, logKey := f.printing("before")
			follow := func(p *party) gavelv1.Farm_ReadLogClient {
				log, err := p.Farm().ReadLog(ctx, &gavelv1.ReadLogRequest{Build: id[:], Follow: true, Team: true})
				check(t, err)
				_, err = log.Recv()
				check(t, err)
				return log
			}
			leaves := follow(ben)
			stays := follow(f.requester)
			silent, err := ben.Farm().WatchBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
			check(t, err)
			_, err = silent.Recv()
			check(t, err)

			c.change(f, ben)
			holders, leases := f.assignments(id)
			chunk, err := seal.Log(logKey, id, leases[0], 1, []byte("after"))
			check(t, err)
			_, err = holders[0].AppendLog(ctx, id, leases[0], 1, [][]byte{chunk})
			check(t, err)

			if _, err := leaves.Recv(); status.Code(err) != c.want {
				t.Errorf("the log: got %v, want %v", err, c.want)
			}
			if _, err := silent.Recv(); status.Code(err) != c.want {
				t.Errorf("the watch: got %v, want %v", err, c.want)
			}
			if _, err := stays.Recv(); err != nil {
				t.Errorf("the colleague's log: %v", err)
			}
		})
	}
}
