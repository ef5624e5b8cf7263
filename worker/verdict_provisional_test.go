package worker

import (
	"context"
	"errors"
	"net"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/test/bufconn"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// earlyFarm takes results before the verdict.
type earlyFarm struct {
	*fakeFarm
	taken int
}

func (f *earlyFarm) DeliverEarly(ctx context.Context, _ *gavelv1.DeliverEarlyRequest) (bool, error) {
	if ctx.Err() == nil {
		f.taken++
	}
	return true, ctx.Err()
}

func (*earlyFarm) UploadEarly(context.Context, *gavelv1.DeliverEarlyRequest, func(cas.Uploader) error) error {
	return errors.New("all outputs came with the call")
}

// The farm's news that it has the commitment overtook the receipt, and the builder delivered nothing early.
func TestEarlyResultOutlastsItsAssignment(t *testing.T) {
	for cause, want := range map[error]int{errNotAsked: 1, context.Canceled: 0} {
		b := newBench(t, nil)
		ctx, end := context.WithCancelCause(t.Context())
		b.farm.answer = func(kind build.Type, _ wire.Record) error {
			if kind == build.TypeCommit {
				end(cause)
			}
			return ctx.Err()
		}
		farm, shop, m := &earlyFarm{fakeFarm: b.farm}, *b.w.executor, b.assignment("build", true)
		shop.cluster, m.Early = farm, true
		if err := shop.serve(ctx, b.parsed(m)); err == nil || farm.taken != want {
			t.Errorf("after %q: %d early results, want %d: %v", cause, farm.taken, want, err)
		}
	}
}

// earlyCoordinator notes the calls of an early delivery.
type earlyCoordinator struct {
	gavelv1.UnimplementedFarmServer
	repb.UnimplementedContentAddressableStorageServer
	calls   chan string
	name    string
	refuses bool
}

func (*earlyCoordinator) Info(context.Context, *gavelv1.InfoRequest) (*gavelv1.InfoResponse, error) {
	return &gavelv1.InfoResponse{Cluster: make([]byte, 32), Coordinators: []*gavelv1.Coordinator{{Address: "127.0.0.1:1"}, {Address: "127.0.0.1:2"}}}, nil
}

func (c *earlyCoordinator) DeliverEarly(context.Context, *gavelv1.DeliverEarlyRequest) (*gavelv1.DeliverEarlyResponse, error) {
	c.calls <- c.name + " is told"
	return &gavelv1.DeliverEarlyResponse{Delivered: true}, nil
}

func (c *earlyCoordinator) FindMissingBlobs(context.Context, *repb.FindMissingBlobsRequest) (*repb.FindMissingBlobsResponse, error) {
	if c.refuses {
		return nil, errors.New("not now")
	}
	c.calls <- c.name + " stores"
	return &repb.FindMissingBlobsResponse{}, nil
}

func TestEarlyOutputsGoToACoordinatorThatWasTold(t *testing.T) {
	for refuses, want := range map[bool][]string{
		false: {"other is told", "other stores", "other is told"},
		true:  {"other is told", "own stores", "own is told"},
	} {
		synctest.Test(t, func(t *testing.T) {
			calls, network := make(chan string, 10), map[string]*bufconn.Listener{}
			for address, c := range map[string]*earlyCoordinator{"127.0.0.1:1": {name: "own"}, "127.0.0.1:2": {name: "other", refuses: refuses}} {
				g := grpc.NewServer()
				c.calls, network[address] = calls, bufconn.Listen(1<<16)
				gavelv1.RegisterFarmServer(g, c)
				repb.RegisterContentAddressableStorageServer(g, c)
				go g.Serve(network[address])
				defer g.Stop()
			}
			farm, err := api.Dial(t.Context(), api.Options{Endpoints: []string{"127.0.0.1:1"}, Dial: func(ctx context.Context, address string) (net.Conn, error) {
				return network[address].DialContext(ctx)
			}})
			if err != nil {
				t.Fatal(err)
			}
			defer farm.Close()
			// The other's turn is passed over while its new connection is not ready, so wait for one that it takes.
			for tries := 0; ; tries++ {
				if _, ok := farm.InTurn(t.Context()); ok {
					break
				} else if tries == 100 {
					t.Fatal("the other coordinator never has a turn")
				}
				time.Sleep(time.Second)
			}
			farm.InTurn(t.Context()) // the own one's, so the next turn is the other's
			err = farmClient{farm}.UploadEarly(t.Context(), &gavelv1.DeliverEarlyRequest{}, func(to cas.Uploader) error {
				_, err := to.Missing(t.Context(), []cas.Digest{cas.Of([]byte("output"))})
				return err
			})
			var got []string
			for len(calls) > 0 {
				got = append(got, <-calls)
			}
			if err != nil || !slices.Equal(got, want) {
				t.Errorf("%q, want %q: %v", got, want, err)
			}
		})
	}
}
