package cheat

import (
	"context"
	"errors"
	"net"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"google.golang.org/grpc"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/machineneeds"
	"gavel/raftfsm"
	"gavel/raftfsm/wire"
	"gavel/sandbox/native"
	"gavel/verify/keys"
	"gavel/worker"
)

// The native sandbox of a worker starts this program as its first process.
func TestMain(m *testing.M) {
	native.MaybeInit()
	os.Exit(m.Run())
}

// fakeFarm is a coordinator that describes itself and does nothing else.
type fakeFarm struct {
	gavelv1.UnimplementedFarmServer
	simulated bool
	genesis   *raftfsm.Genesis

	mu    sync.Mutex
	calls []string
	work  func() // called when a worker asks for work
}

func (f *fakeFarm) Info(context.Context, *gavelv1.InfoRequest) (*gavelv1.InfoResponse, error) {
	cluster := f.genesis.Digest()
	return &gavelv1.InfoResponse{Cluster: cluster[:], Genesis: wire.Encode(f.genesis), FarmMillis: 1000, Simulated: f.simulated, Pools: []*gavelv1.Pool{{Name: "main"}}}, nil
}

func (f *fakeFarm) Self(ctx context.Context, _ *gavelv1.SelfRequest) (*gavelv1.SelfResponse, error) {
	id, err := api.Authenticate(ctx, f.genesis.Digest(), api.AudienceFarm, time.Now())
	return &gavelv1.SelfResponse{Account: id[:], Known: true}, err
}

func (f *fakeFarm) hear(method string) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.calls = append(f.calls, path.Base(method))
	if path.Base(method) == "Work" {
		f.work()
	}
}

// serve answers on a port of this machine until the test ends.
func (f *fakeFarm) serve(t *testing.T) (endpoint string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer(
		grpc.UnaryInterceptor(func(ctx context.Context, in any, i *grpc.UnaryServerInfo, next grpc.UnaryHandler) (any, error) {
			f.hear(i.FullMethod)
			return next(ctx, in)
		}),
		grpc.StreamInterceptor(func(srv any, s grpc.ServerStream, i *grpc.StreamServerInfo, next grpc.StreamHandler) error {
			f.hear(i.FullMethod)
			return next(srv, s)
		}))
	gavelv1.RegisterFarmServer(s, f)
	go func() { _ = s.Serve(l) }()
	t.Cleanup(s.Stop)
	return l.Addr().String()
}

// On a farm that is not simulated, a dishonest worker ends before it registers or bids. On
// a simulated farm, the same worker starts to work.
func TestOnlySimulatedFarmsGetCheats(t *testing.T) {
	machineneeds.Namespaces(t)
	world, err := audittest.New(audittest.Options{})
	if err != nil {
		t.Fatal(err)
	}
	for _, simulated := range []bool{false, true} {
		for _, kind := range []string{Forge, Withhold} {
			ctx, cancel := context.WithCancel(t.Context())
			defer cancel()
			dir := t.TempDir()
			if _, err := keys.Create(filepath.Join(dir, "key"), keys.Ed25519); err != nil {
				t.Fatal(err)
			}
			f := &fakeFarm{simulated: simulated, genesis: world.Genesis, work: cancel}
			c := worker.Config{Name: "w", Dir: dir, Endpoints: []string{f.serve(t)}, KeyFile: filepath.Join(dir, "key"), Pool: "main", Operator: "o", Machine: "m"}
			c.Misbehave = kind
			err := Run(ctx, c)
			f.mu.Lock()
			worked, said := slices.Contains(f.calls, "Work"), slices.Contains(f.calls, "Send")
			f.mu.Unlock()
			if simulated {
				if err != nil || !worked {
					t.Errorf("%s on a simulated farm: asked for work: %v, %v", kind, worked, err)
				}
				continue
			}
			if !errors.Is(err, ErrRefused) || !strings.Contains(err.Error(), "simulated farm") || worked || said {
				t.Errorf("%s on another farm: %v, after the calls %v", kind, err, f.calls)
			}
		}
	}
}
