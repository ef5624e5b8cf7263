package sim

import (
	"bytes"
	"math/rand/v2"
	"os"
	"testing"
	"time"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/client"
	"gavel/internal/base/uptimehistory"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// A lone coordinator that booted with a clock that was a year ahead removed all tokens, and its next sweep all files.
func TestAYearBetweenTwoStartsDeletesNothing(t *testing.T) {
	if ranApart(t) {
		return
	}
	inBubble(t, func(t *testing.T, dir string) {
		ctx, random := t.Context(), rand.New(rand.NewPCG(1, 0))
		s := &simulation{random: random, farm: must(found(dir, random, 1, 0, 0, 1))}
		defer s.close()
		n, owner := s.farm.nodes[0], s.farm.buyers[0]
		n.config.Retain = "30d"
		n.start()
		must(0, s.ready())
		c, blob := must(s.farm.dial(ctx, "10.0.5.1", owner, 0)), []byte("a small file")
		must(0, must(client.New([]grpc.ClientConnInterface{c.CASConn()}, client.Options{})).Put(ctx, cas.Of(blob), bytes.NewReader(blob)))
		order := &build.OpenOrder{Order: build.StandingOrder{Pool: poolHouse, Validators: 2, SamplePPM: 1_000_000}, LifeMillis: time.Hour.Milliseconds()}
		must(c.Do(ctx, build.TypeOpenOrder, order))
		c.Close()

		// restart starts the coordinator again after a pause, sweeps its store, and returns what has gone.
		restart := func(pause time.Duration, change func()) (blobs int64, tokenGone bool) {
			n.stop()
			<-n.ended
			time.Sleep(pause)
			change()
			must(0, os.Rename(n.dir(n.lives), n.dir(n.lives+1)))
			n.start()
			time.Sleep(5 * time.Second)
			admin := must(s.farm.dial(ctx, "10.0.5.2", s.farm.admin, 0))
			defer admin.Close()
			must(admin.Do(ctx, build.TypeOpenOrder, order)) // a tick precedes it
			r := must(gavelv1.NewStoreClient(admin.CASConn()).Collect(ctx, &gavelv1.StoreCollectRequest{})).Stores[0]
			if r.Error != "" {
				t.Error(r.Error)
			}
			n.machine().Read(func(st *raftfsm.State) { tokenGone = len(st.StandingOrders(owner.ID)) == 0 })
			return r.RemovedBlobs, tokenGone
		}
		if blobs, tokenGone := restart(400*24*time.Hour, func() {}); blobs > 0 || tokenGone {
			t.Errorf("the jump has removed %d blobs; the token is gone: %v", blobs, tokenGone)
		}
		// An operator who knows that the time has passed deletes the record.
		if blobs, tokenGone := restart(time.Second, func() { must(0, os.Remove(n.dir(n.lives)+"/"+uptimehistory.File)) }); blobs == 0 || !tokenGone {
			t.Errorf("with a clock that is believed, %d blobs go; the token is gone: %v", blobs, tokenGone)
		}
	})
}
