package sim

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sync/errgroup"
	"google.golang.org/grpc"

	"gavel/cas"
	"gavel/cas/client"
	"gavel/coordinator"
	"gavel/internal/base/retry"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm"
	"gavel/raftfsm/escrow"
)

const (
	floodedBytes = 48 << 20
	// The others' builds of one measurement write more than the store has above its size.
	otherBuilds, otherBytes = 5, 384 << 10
)

// flood has an account fill the store with uploads and with outputs, and send a blob that can never fit, until ctx ends.
// It returns when the store has told the account that it holds most.
func flood(ctx context.Context, s *sites, running *sync.WaitGroup, refusals *atomic.Int64) error {
	m := must(s.member(0, way{pool: poolRate}))
	store := must(client.New([]grpc.ClientConnInterface{must(m.dial()).CASConn()}, client.Options{}))
	address, _, err := m.proxy()
	conn := must(m.reach(must(address, err)))
	told, tell := context.WithCancel(ctx)
	defer tell()
	repeat := func(try func() error) {
		running.Go(func() {
			for retry.Pause(ctx, 200*time.Millisecond) {
				if err := try(); err != nil {
					refusals.Add(1)
				}
			}
		})
	}
	for _, size := range []int{1 << 20, 100 << 10, 2 << 10} {
		repeat(func() error {
			blob := mix([]byte(rand.Text()), size)
			err := store.Put(ctx, cas.Of(blob), bytes.NewReader(blob))
			if err != nil && size < 1<<20 && strings.Contains(err.Error(), "is full") {
				tell()
			}
			return err
		})
	}
	huge := make([]byte, 2*floodedBytes)
	digest := cas.Of(huge)
	repeat(func() error { return store.Put(ctx, digest, bytes.NewReader(huge)) })
	// These builds begin while there is room, and end when there is none.
	for range 2 {
		repeat(func() error { return newBazel(conn, 1, 1).next(ctx, 6<<20) })
	}
	if retry.Pause(told, 2*time.Minute) {
		return errors.New("the store takes everything")
	}
	blob := mix(nil, 2<<20)
	if err := store.Put(ctx, cas.Of(blob), bytes.NewReader(blob)); err == nil || !strings.Contains(err.Error(), "your account holds most") {
		return fmt.Errorf("the account that floods the store is told: %v", err)
	}
	return nil
}

// An account that kept the store full stopped farm time, and so all builds.
func TestAFloodedStoreDelaysOnlyTheFlooder(t *testing.T) {
	longtest.Slow(t)
	if ranApart(t) {
		return
	}
	seed := longtest.Seed(t)
	inBubble(t, func(t *testing.T, dir string) {
		err := inSites(dir, seed, 3, mixer{}, 2, func(s *sites) {
			var others []func() error
			for i, w := range []way{{pool: poolHouse, token: true}, {pool: poolRate}} {
				ctx, conn, err := s.connect(1+i, w)
				b := newBazel(must(conn, err), 1, 1)
				others = append(others, func() error {
					ctx, cancel := context.WithTimeout(ctx, time.Minute)
					defer cancel()
					return b.next(ctx, otherBytes)
				})
			}
			measure := func(when string, builds int) time.Duration {
				began := time.Now()
				var all errgroup.Group
				for _, next := range others {
					all.Go(func() (err error) {
						for i := 0; i < builds && err == nil; i++ {
							err = next()
						}
						return err
					})
				}
				if err := all.Wait(); err != nil {
					t.Errorf("%s, after %v: %v", when, time.Since(began), err)
				}
				return time.Since(began)
			}
			calm := min(measure("at first", otherBuilds), measure("without a flood", otherBuilds))

			ctx, cancel := context.WithCancel(s.ctx)
			var flooding sync.WaitGroup
			var refusals atomic.Int64
			defer flooding.Wait()
			defer cancel()
			if err := flood(ctx, s, &flooding, &refusals); err != nil {
				t.Error(err)
			}
			check := func(when string) {
				before := refusals.Load()
				took := measure(when, otherBuilds)
				t.Logf("%d builds of each other account take %v without the flood, and %v %s; the flooder was refused %d times",
					otherBuilds, calm.Round(time.Millisecond), took.Round(time.Millisecond), when, refusals.Load()-before)
				if took > 2*calm || refusals.Load() == before {
					t.Error("want at most twice as long, and refusals")
				}
			}
			check("during the flood")

			synctest.Wait()
			must(0, s.farm.nodes[0].crash(false))
			s.farm.nodes[0].start()
			time.Sleep(10 * time.Second)
			check("after a coordinator's restart")
			s.farm.nodes[1].machine().Read(func(st *raftfsm.State) {
				for _, a := range st.Accounts() {
					if a, _ := st.Ledger().Account(a.ID); a.Role == escrow.Worker && a.Available+a.Held+a.Stake < drop {
						t.Errorf("%s has lost credits: %+v", a.Name, a)
					}
				}
			})
		}, func(c *coordinator.Config) { c.StoreSize, c.Retain = fmt.Sprint(floodedBytes>>20, "MiB"), "30d" })
		if err != nil {
			t.Error(err)
		}
	})
}
