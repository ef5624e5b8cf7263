package api

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/connectivity"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
)

// network connects a client to fake coordinators by name, in the time of a test. A name without a
// coordinator belongs to a machine that is gone: nothing answers, and nothing refuses.
type network map[string]*bufconn.Listener

func (n network) dial(ctx context.Context, address string) (net.Conn, error) {
	host, _, _ := net.SplitHostPort(address)
	if l := n[host]; l != nil {
		return l.DialContext(ctx)
	}
	<-ctx.Done()
	return nil, ctx.Err()
}

// serve starts coordinators of one farm.
func (n network) serve(t *testing.T, names ...string) map[string]*fakeFarm {
	return n.serveWith(t, nil, names...)
}

// serveWith is like serve, and lets `more` register other services.
func (n network) serveWith(t *testing.T, more func(*grpc.Server), names ...string) map[string]*fakeFarm {
	all := make(map[string]*fakeFarm)
	var keys [][]byte
	for i := range names {
		keys = append(keys, newSigner(byte(i)).PublicPKIX())
	}
	for i, name := range names {
		f := &fakeFarm{signer: newSigner(byte(i)), keys: keys, applied: make(map[string]int)}
		l := bufconn.Listen(1 << 16)
		s := grpc.NewServer(grpc.Creds(encrypted(t, f.signer)))
		gavelv1.RegisterFarmServer(s, f)
		if more != nil {
			more(s)
		}
		go s.Serve(l)
		t.Cleanup(s.Stop)
		f.stop = s.Stop
		n[name], all[name] = l, f
	}
	return all
}

func (n network) client(t *testing.T, names ...string) *Client {
	t.Helper()
	o := Options{Signer: newSigner(50), Dial: n.dial}
	for _, name := range names {
		o.Endpoints = append(o.Endpoints, "passthrough:///"+name+":7300")
	}
	c, err := Dial(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { c.Close() })
	return c
}

// Coordinators whose machines are gone cost no time, wherever they stand in the list.
func TestWhoIsGoneCostsNoTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := network{}
		n.serve(t, "there")
		began := time.Now()
		c := n.client(t, "gone-1", "gone-2", "there", "gone-3")
		if _, err := c.Do(t.Context(), build.TypeStake, payload); err != nil {
			t.Fatal(err)
		}
		if took := time.Since(began); took != 0 {
			t.Errorf("it took %v", took)
		}
	})
}

// gRPC can finish a call on a connection whose state is still Connecting. That connection is not broken.
func TestAConnectionMayAnswerBeforeItIsCalledReady(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := network{}
		n.serve(t, "a", "b")
		slowly := func(ctx context.Context, address string) (net.Conn, error) {
			time.Sleep(time.Millisecond)
			return n.dial(ctx, address)
		}
		f := newFailover([]string{"passthrough:///a:7300"}, time.Second, slowly, func(ctx context.Context, l *link) error {
			l.Connect()
			l.WaitForStateChange(ctx, connectivity.Idle)
			return nil
		})
		defer f.close()
		if _, _, _, err := f.pick(t.Context(), "", nil, infoTimeout); err != nil {
			t.Error(err)
		}
		f.addEndpoints([]string{"passthrough:///b:7300"})
		if f.connect(t.Context(), "passthrough:///b:7300") == nil {
			t.Error("a second coordinator cannot be used for transfers")
		}
	})
}

// A coordinator that is there and does not answer leaves time enough to renew an assignment at
// another one, and is not asked again as long as that one answers.
func TestWhoHangsLeavesTimeForAnother(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := network{}
		farms := n.serve(t, "a", "b")
		c := n.client(t, "a")
		hang := make(chan struct{})
		defer close(hang)
		farms["a"].send = func(int) (done, error) {
			<-hang
			return done{}, nil
		}
		c.conn.addEndpoints([]string{"passthrough:///b:7300"})
		for range 3 {
			ctx, cancel := context.WithTimeout(t.Context(), 3*time.Second)
			if _, err := c.Do(ctx, build.TypeHeartbeat, payload); err != nil {
				t.Error(err)
			}
			cancel()
		}
		synctest.Wait() // the call that hangs has been counted
		if farms["a"].sends != 1 || farms["b"].sends != 3 {
			t.Errorf("%d and %d tries, want 1 and 3", farms["a"].sends, farms["b"].sends)
		}
	})
}

// What others say counts for more than that one is gone, and the error names each.
func TestEachSaysWhyItDoesNotServe(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		_, err := Dial(t.Context(), Options{Endpoints: []string{"passthrough:///gone-1:7300", "passthrough:///gone-2:7300"}, Dial: network{}.dial, Timeout: time.Second})
		if text := fmt.Sprint(err); !strings.Contains(text, "gone-1:7300: it does not answer; ") || !strings.Contains(text, "gone-2") {
			t.Error(text)
		}
	})
}

// The end of the timeout cuts the last try short. The error then says what the tries before it found.
func TestASlowAnswerIsStillTheCause(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const cause = "it speaks another language"
		f := newFailover([]string{"passthrough:///slow:7300"}, 5*time.Second, network{}.dial, func(ctx context.Context, _ *link) error {
			if !retry.Pause(ctx, 2*time.Second) {
				return status.FromContextError(ctx.Err()).Err()
			}
			return status.Error(codes.Unavailable, cause)
		})
		defer f.close()
		if err := f.awaitCoordinator(t.Context()); !strings.Contains(fmt.Sprint(err), cause) {
			t.Error(err)
		}
	})
}

// A connection that breaks never goes on to another server, which has not shown who it is.
func TestAConnectionLeadsToOneServer(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := network{}
		first := n.serve(t, "a")["a"]
		c := n.client(t, "a")
		conn := c.conn.conns[0]
		first.stop()
		second := n.serve(t, "a")["a"]
		for range 3 {
			if _, err := gavelv1.NewFarmClient(conn).Info(t.Context(), &gavelv1.InfoRequest{}); err == nil {
				t.Fatal("another server got a call")
			}
			time.Sleep(time.Minute)
		}
		if _, err := c.Do(t.Context(), build.TypeStake, payload); err != nil || second.sends != 1 {
			t.Errorf("over a connection of its own it got %d commands: %v", second.sends, err)
		}
	})
}

// A coordinator that has no leader now is asked again, also if all others are strangers.
func TestStrangersDoNotEndACall(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := network{}
		farm, stranger := n.serve(t, "a")["a"], n.serve(t, "b")["b"]
		stranger.mute = true
		farm.send = func(try int) (done, error) {
			if try < 3 {
				return done{}, status.Error(codes.Aborted, "no leader")
			}
			return done{}, nil
		}
		c, err := Dial(t.Context(), Options{
			Endpoints: []string{"passthrough:///a:7300", "passthrough:///b:7300"}, Signer: newSigner(50), Dial: n.dial, Cluster: cluster,
			ReadGenesis: func([]byte) ([32]byte, [][]byte, error) { return cluster, farm.keys, nil },
		})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		if _, err := c.Do(t.Context(), build.TypeStake, payload); err != nil || farm.sends != 3 || stranger.sends != 0 {
			t.Errorf("%v after %d tries, and %d at a stranger", err, farm.sends, stranger.sends)
		}
	})
}

// However many calls look for a coordinator at once, each gives up when its timeout ends.
func TestManyCallsGiveUpInTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := network{}
		farm := n.serve(t, "a")["a"]
		c := n.client(t, "a")
		delete(n, "a")
		farm.stop()
		began := time.Now()
		var calls sync.WaitGroup
		for range 100 {
			calls.Go(func() {
				if _, err := c.Do(t.Context(), build.TypeStake, payload); !errors.Is(err, ErrNoCluster) {
					t.Error(err)
				}
			})
		}
		calls.Wait()
		if took := time.Since(began); took > DefaultTimeout+2*infoTimeout {
			t.Errorf("the last one gives up after %v", took)
		}
	})
}

// A greeting changes what the client knows, so none may outlast its race.
func TestLosersHaveEndedWhenARaceIsWon(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var running atomic.Int32
		f := newFailover([]string{"passthrough:///quick:7300", "passthrough:///slow:7300"}, time.Minute, network{}.dial, func(ctx context.Context, l *link) error {
			running.Add(1)
			defer running.Add(-1)
			if strings.Contains(l.Target(), "quick") {
				time.Sleep(time.Millisecond) // until the other one is asked too
				return nil
			}
			<-ctx.Done()
			time.Sleep(time.Millisecond)
			return ctx.Err()
		})
		defer f.close()
		if err := f.runRace(t.Context(), nil, time.Minute); err != nil || running.Load() != 0 {
			t.Errorf("%v, and %d greetings go on", err, running.Load())
		}
	})
}
