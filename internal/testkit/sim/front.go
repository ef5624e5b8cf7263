package sim

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"sync"
	"time"

	"google.golang.org/grpc"

	"gavel/api"
	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/internal/base/retry"
	"gavel/internal/reapi/frontend"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/reapi/proxyserver"
	"gavel/raftfsm/build"
)

const (
	frontHost    = "10.0.4.1"
	frontAddress = frontHost + ":8980"
)

// front is the real server of the Remote Execution API, for one account. It speaks to the farm over
// the simulated network, and has short actions built in shifts.
type front struct {
	farm    *farm
	client  *api.Client
	server  *frontend.Server
	clients []*remote
	over    chan struct{} // closed when the clients are to begin nothing more
	running sync.WaitGroup
}

// open starts the front and its clients. They end with ctx.
func (f *farm) open(ctx context.Context, clients int, random *rand.Rand) (*front, error) {
	key, err := seal.GenerateKey()
	if err != nil {
		return nil, err
	}
	x := &front{farm: f, over: make(chan struct{})}
	if x.client, err = f.dial(ctx, frontHost, f.owner, 0); err != nil {
		return nil, err
	}
	for !x.manned(ctx) {
		if !retry.Pause(ctx, 100*time.Millisecond) {
			return nil, ctx.Err()
		}
	}
	order := pipeline.Order{
		Provisional: f.early, LogKey: key,
		Terms: func(info *gavelv1.InfoResponse, a *action.Action) (*build.Terms, error) { // as coordinators have them for their own machine
			for _, p := range info.Pools {
				if p.Name == poolHouse {
					return &build.Terms{
						Pool: p.Name, Platform: a.Root, TimeoutMillis: a.TimeoutMillis, Validators: min(2, max(1, p.Domains-1)), SamplePPM: 1_000_000,
						DeadlineMillis: info.FarmMillis + time.Hour.Milliseconds(), LogKey: build.ID(key.Public()),
					}, nil
				}
			}
			return nil, errors.New("the farm has no private pool")
		},
	}
	parts, err := proxyserver.Parts(x.client, order, slog.New(slog.NewTextHandler(complaints{f.history}, &slog.HandlerOptions{Level: slog.LevelError})))
	if err == nil {
		x.server, err = proxyserver.Serve(ctx, x.client, parts, frontend.Session{}, func(context.Context) build.ID { return build.ID{} })
	}
	if err != nil {
		return nil, fmt.Errorf("opening the front: %w", err)
	}
	l, err := f.net.listen(frontAddress)
	if err != nil {
		return nil, err
	}
	g := grpc.NewServer()
	frontend.NewProxy(x.client.CASConn(), x.server).Register(g)
	x.running.Go(func() { _ = g.Serve(l) })
	for i := range clients {
		r, err := f.newRemote(fmt.Sprintf("10.0.5.%d", i+1), frontAddress, rand.New(rand.NewPCG(random.Uint64(), 8)))
		if err != nil {
			return nil, err
		}
		r.long, r.over = i == 0, x.over
		x.clients = append(x.clients, r)
	}
	x.running.Go(func() {
		<-ctx.Done()
		g.Stop()
		x.server.Close()
		_ = x.client.Close()
	})
	return x, nil
}

// complaints takes the errors that the front logs. There must be none, as the private pool's workers are
// honest: a result that a client was given early must hold, too.
type complaints struct{ *history }

func (c complaints) Write(line []byte) (int, error) {
	c.find("the front logs: %s", line)
	return len(line), nil
}

// manned reports whether all workers of the private pool have registered.
func (x *front) manned(ctx context.Context) bool {
	info, err := x.client.Info(ctx)
	if err != nil {
		return false
	}
	for _, p := range info.Pools {
		if p.Name == poolHouse {
			return p.Domains == house
		}
	}
	return false
}

// await waits until the clients have all their answers, and asks for each once more.
func (x *front) await(ctx context.Context, timeout time.Duration) {
	ctx, cancel := context.WithTimeout(ctx, timeout)
	defer cancel()
	close(x.over)
	for _, r := range x.clients {
		select {
		case <-r.done:
		case <-ctx.Done():
		}
	}
	for _, r := range x.clients {
		if open := r.open(); len(open) > 0 {
			x.farm.history.find("%d actions of %s have no answer %v after everything was mended, such as %v", len(open), r.host, timeout, open[0])
			return
		}
	}
	for _, r := range x.clients {
		r.again(ctx)
	}
}

// answers returns how many actions have an answer, and how many of them were built in shifts.
func (x *front) answers() (all, shifted int) {
	for _, r := range x.clients {
		r.mu.Lock()
		all, shifted = all+len(r.told), shifted+r.shifted
		r.mu.Unlock()
	}
	return all, shifted
}

// dialer returns how a host connects.
func (f *farm) dialer(host string) grpc.DialOption {
	return grpc.WithContextDialer(f.net.dialer(host))
}
