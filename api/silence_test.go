package api

import (
	"context"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"

	gavelv1 "gavel/api/gavel/v1"
)

// pausable is a connection to a process that may be stopped: what is sent to it then has no effect.
type pausable struct {
	net.Conn
	stopped *atomic.Bool
}

func (p pausable) Write(b []byte) (int, error) {
	if p.stopped.Load() {
		return len(b), nil
	}
	return p.Conn.Write(b)
}

// A stream leaves a stopped coordinator within seconds, but only if there is another to go to.
func TestStreamsLeaveACoordinatorThatIsStopped(t *testing.T) {
	for _, everywhere := range []bool{false, true} {
		synctest.Test(t, func(t *testing.T) {
			n, stopped := network{}, map[string]*atomic.Bool{"a:7300": {}, "b:7300": {}}
			farms, moved := n.serve(t, "a", "b"), make(chan string, 4)
			for name, f := range farms {
				f.logs = func(_ int, s grpc.ServerStreamingServer[gavelv1.LogChunk]) error {
					moved <- name
					<-s.Context().Done()
					moved <- "left " + name
					return nil
				}
			}
			c, err := Dial(t.Context(), Options{Signer: newSigner(50), Endpoints: []string{"passthrough:///a:7300"}, Dial: func(ctx context.Context, address string) (net.Conn, error) {
				conn, err := n.dial(ctx, address)
				return pausable{conn, stopped[address]}, err
			}})
			if err != nil {
				t.Fatal(err)
			}
			defer c.Close()
			c.conn.learn([]string{"passthrough:///b:7300"})
			go c.ReadLog(t.Context(), cluster, true)(func(*gavelv1.LogChunk, error) bool { return false })
			<-moved
			stopped["a:7300"].Store(true)
			stopped["b:7300"].Store(everywhere)
			time.Sleep(4 * time.Second)
			if want := map[bool]int{false: 2, true: 0}[everywhere]; len(moved) != want {
				t.Errorf("with all stopped %v the stream has made %d steps, want %d", everywhere, len(moved), want)
			}
		})
	}
}

func TestStreamsLeaveACoordinatorThatTurnsThemAway(t *testing.T) {
	farms := startFarm(t, 2)
	var unfit atomic.Pointer[fakeFarm] // the first that is asked
	for _, f := range farms {
		f.logs = func(int, grpc.ServerStreamingServer[gavelv1.LogChunk]) error {
			if unfit.CompareAndSwap(nil, f); unfit.Load() == f {
				return Unfit("it is behind")
			}
			return nil
		}
	}
	for _, err := range dialFarm(t, farms[0].address, farms[1].address).ReadLog(t.Context(), cluster, false) {
		t.Error(err)
	}
	if err := new(failover).giveUp(Unfit("it is behind")); !strings.Contains(err.Error(), "cannot act now: this coordinator serves no clients now: it is behind") {
		t.Error(err)
	}
}
