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
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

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
			c.conn.addEndpoints([]string{"passthrough:///b:7300"})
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

// polledServer answers polls and health checks, and counts both.
type polledServer struct {
	gavelv1.UnimplementedHistoryServer
	grpc_health_v1.UnimplementedHealthServer
	calls atomic.Int64
}

func (p *polledServer) Rosters(context.Context, *gavelv1.RostersRequest) (*gavelv1.RostersResponse, error) {
	p.calls.Add(1)
	return &gavelv1.RostersResponse{Led: true}, nil
}

func (p *polledServer) Check(context.Context, *grpc_health_v1.HealthCheckRequest) (*grpc_health_v1.HealthCheckResponse, error) {
	p.calls.Add(1)
	return &grpc_health_v1.HealthCheckResponse{}, nil
}

// An idle worker makes one call a second, and still leaves a coordinator that is stopped. The stream here has been
// quiet for longer than the client's timeout, which once ended it.
func TestAPollServesAsHealthCheck(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n, polled, stopped := network{}, new(polledServer), map[string]*atomic.Bool{"a:7300": {}, "b:7300": {}}
		farms, moved := n.serveWith(t, func(s *grpc.Server) {
			gavelv1.RegisterHistoryServer(s, polled)
			grpc_health_v1.RegisterHealthServer(s, polled)
		}, "a", "b"), make(chan string, 4)
		for name, f := range farms {
			f.logs = func(_ int, s grpc.ServerStreamingServer[gavelv1.LogChunk]) error {
				moved <- name
				<-s.Context().Done()
				return nil
			}
		}
		c, err := Dial(t.Context(), Options{Signer: newSigner(50), Follow: true, Endpoints: []string{"passthrough:///a:7300"}, Dial: func(ctx context.Context, address string) (net.Conn, error) {
			conn, err := n.dial(ctx, address)
			return pausable{conn, stopped[address]}, err
		}})
		if err != nil {
			t.Fatal(err)
		}
		defer c.Close()
		c.conn.addEndpoints([]string{"passthrough:///b:7300"})
		go c.ReadLog(t.Context(), cluster, true)(func(*gavelv1.LogChunk, error) bool { return false })
		<-moved
		time.Sleep(30500 * time.Millisecond)
		if polled.calls.Load() > 32 {
			t.Errorf("%d calls in 30 s", polled.calls.Load())
		}
		stopped["a:7300"].Store(true)
		time.Sleep(3 * time.Second)
		if len(moved) != 1 {
			t.Errorf("the stream has moved %d times, want once", len(moved))
		}
	})
}

func TestStreamsLeaveACoordinatorThatTurnsThemAway(t *testing.T) {
	farms := startFarm(t, 2)
	var unfit atomic.Pointer[fakeFarm] // the first that is asked
	for _, f := range farms {
		f.logs = func(int, grpc.ServerStreamingServer[gavelv1.LogChunk]) error {
			unfit.CompareAndSwap(nil, f)
			if unfit.Load() == f {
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

// slowRefusal is the stream of a coordinator without a leader, which searches for a build before it gives up.
type slowRefusal struct{ grpc.ClientStream }

func (slowRefusal) Recv() (*int, error) {
	time.Sleep(2 * workingStream)
	return nil, status.Error(codes.Aborted, "the build is not known here")
}

func TestSlowRefusalsUseUpThePatience(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, cancel := context.WithTimeout(t.Context(), time.Hour)
		defer cancel()
		open := func(context.Context) (grpc.ServerStreamingClient[int], error) { return slowRefusal{}, nil }
		receive(ctx, DefaultTimeout, open, func(*int, error) bool { return false })
		if ctx.Err() != nil {
			t.Error("the client has tried for an hour")
		}
	})
}
