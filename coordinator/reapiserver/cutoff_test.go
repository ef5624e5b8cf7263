package reapiserver

import (
	"context"
	"testing"
	"time"

	"google.golang.org/grpc/codes"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

func TestAnExecutionEndsWithItsTokenOrKey(t *testing.T) {
	t.Parallel()
	for _, revoked := range []string{"token", "owner's key", "machine's key"} {
		t.Run(revoked, func(t *testing.T) {
			t.Parallel()
			r := newRig(t)
			b, token := r.token()
			account := other
			if revoked == "machine's key" {
				b = r.bazel(here, owner)
				account = requester
			}
			ctx, cancel := context.WithTimeout(b.ctx, time.Minute)
			defer cancel()
			b.ctx = ctx
			e, _ := b.begin("a")
			if revoked == "token" {
				r.driver.Do(admin, build.TypeRevokeOrder, &build.RevokeOrder{Order: token.Order()})
			} else {
				r.driver.Do(admin, build.TypeRevoke, &build.Revoke{Account: account.ID(), Key: account.ID()})
			}
			for e.end == nil {
				e.next()
			}
			r.wantCode("the execution", e.end.Err(), codes.Unauthenticated)
		})
	}
}

// The handler of this stream waits in Recv, where it sees no cancelled context.
func TestASilentWatchEndsWithItsKey(t *testing.T) {
	t.Parallel()
	r := newRig(t)
	_, built := r.bazel(here, owner).begin("a")
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	defer cancel()
	watch := must(gavelv1.NewBuildsClient(r.with(other)).Watch(ctx))
	check(t, watch.Send(&gavelv1.WatchRequest{Tag: 1, Build: built.ID[:]}))
	must(watch.Recv())
	r.driver.Do(admin, build.TypeRevoke, &build.Revoke{Account: other.ID(), Key: other.ID()})
	r.wantCode("the watch", errorOf(watch.Recv()), codes.Unauthenticated)
}
