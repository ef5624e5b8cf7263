package proxyserver

import (
	"context"
	"crypto/ed25519"
	"crypto/x509"
	"errors"
	"iter"
	"log/slog"
	"net"
	"path"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/tap"
	"google.golang.org/grpc/test/bufconn"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/server"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/protocol/sideoutputs"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/fakefarm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// signer is the key of both the account and the coordinator.
type signer ed25519.PrivateKey

var key = signer(ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize)))

func (s signer) PublicPKIX() []byte {
	der, _ := x509.MarshalPKIXPublicKey(ed25519.PrivateKey(s).Public()) // takes every key of this type
	return der
}
func (s signer) Sign(msg []byte) ([]byte, error) {
	return ed25519.Sign(ed25519.PrivateKey(s), msg), nil
}

// coordinator serves a fake farm by gRPC, in memory.
type coordinator struct {
	gavelv1.UnimplementedFarmServer
	gavelv1.UnimplementedBuildsServer
	gavelv1.UnimplementedAnswersServer
	repb.UnimplementedActionCacheServer
	farm     *fakefarm.Farm
	server   *grpc.Server
	listener *bufconn.Listener

	streams, watches atomic.Int64 // calls of Watch so far, and their watches now
	calls            chan string  // unless full, it gets the method of each call
	breaks           chan error   // ends a call of Watch
}

// everybody may read and write all blobs.
type everybody struct{}

func (everybody) MayRead(context.Context, [32]byte, cas.Digest) (bool, error) { return true, nil }
func (everybody) MayWrite(context.Context, [32]byte, cas.Digest) error        { return nil }
func (everybody) Grant(context.Context, [32]byte, []cas.Digest) error         { return nil }

func newCoordinator(t *testing.T) *coordinator {
	pings := grpc.KeepaliveEnforcementPolicy(keepalive.EnforcementPolicy{MinTime: time.Second})
	c := &coordinator{farm: fakefarm.New(t), calls: make(chan string, 100), listener: bufconn.Listen(1 << 16), breaks: make(chan error)}
	c.server = grpc.NewServer(grpc.WaitForHandlers(true), pings, grpc.InTapHandle(func(ctx context.Context, call *tap.Info) (context.Context, error) {
		select {
		case c.calls <- path.Base(call.FullMethodName):
		default:
		}
		return ctx, nil
	}))
	blobs := server.New(server.Config{
		Instance: server.Instance{Store: c.farm.Store, Access: everybody{}}, Log: slog.New(slog.DiscardHandler),
		Instances:   map[string]server.Instance{api.ImagesInstance: {Store: c.farm.Store, Access: everybody{}}},
		AccountFrom: func(context.Context) ([32]byte, error) { return [32]byte{1}, nil },
	})
	blobs.Register(c.server)
	gavelv1.RegisterFarmServer(c.server, c)
	repb.RegisterActionCacheServer(c.server, c)
	gavelv1.RegisterBuildsServer(c.server, c)
	gavelv1.RegisterAnswersServer(c.server, c)
	gavelv1.RegisterRegistriesServer(c.server, &registries{})
	go c.server.Serve(c.listener)
	t.Cleanup(func() { c.server.Stop(); blobs.Close() })
	return c
}

func (c *coordinator) dial(ctx context.Context, _ string) (net.Conn, error) {
	return c.listener.DialContext(ctx)
}

var cluster = build.ID{'c'}

func (c *coordinator) Info(ctx context.Context, _ *gavelv1.InfoRequest) (*gavelv1.InfoResponse, error) {
	info, err := c.farm.Info(ctx)
	if err == nil {
		info.Cluster, info.Coordinators = cluster[:], []*gavelv1.Coordinator{{PublicKey: key.PublicPKIX()}}
	}
	return info, err
}

func (c *coordinator) Self(context.Context, *gavelv1.SelfRequest) (*gavelv1.SelfResponse, error) {
	id := build.AccountID(key.PublicPKIX())
	return &gavelv1.SelfResponse{Account: id[:], Known: true}, nil
}

// Send takes only submissions.
func (c *coordinator) Send(ctx context.Context, q *gavelv1.SendRequest) (*gavelv1.Receipt, error) {
	var m build.Command
	var submit build.Submit
	if err := errors.Join(wire.Decode(q.Command, &m), wire.Decode(m.Payload, &submit)); err != nil {
		return nil, err
	}
	receipt, err := c.farm.Do(ctx, m.Type, &submit)
	if err != nil {
		return nil, err
	}
	return api.NewReceipt(cluster, key, q.Command, 1, build.Outcome{Subject: build.ID(receipt.Subject)})
}

func sendAll[M any](from iter.Seq2[*M, error], send func(*M) error) error {
	for m, err := range from {
		if err == nil {
			err = send(m)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func (c *coordinator) WatchBuild(q *gavelv1.GetBuildRequest, to grpc.ServerStreamingServer[gavelv1.Build]) error {
	return sendAll(c.farm.WatchBuild(to.Context(), build.ID(q.Build)), to.Send)
}

func (c *coordinator) ReadLog(q *gavelv1.ReadLogRequest, to grpc.ServerStreamingServer[gavelv1.LogChunk]) error {
	return sendAll(c.farm.ReadLog(to.Context(), build.ID(q.Build), true), to.Send)
}

func (c *coordinator) Watch(stream grpc.BidiStreamingServer[gavelv1.WatchRequest, gavelv1.Watched]) error {
	c.streams.Add(1)
	var sending sync.Mutex
	send := func(m *gavelv1.Watched) error {
		sending.Lock()
		defer sending.Unlock()
		return stream.Send(m)
	}
	go func() {
		stops := map[uint64]context.CancelFunc{}
		for q, err := stream.Recv(); err == nil; q, err = stream.Recv() {
			if stop := stops[q.Tag]; stop != nil {
				stop()
			}
			if len(q.Build) == 0 {
				continue
			}
			ctx, stop := context.WithCancel(stream.Context())
			stops[q.Tag] = stop
			c.watches.Add(1)
			go func() {
				defer c.watches.Add(-1)
				err := sendAll(c.farm.WatchBuild(ctx, build.ID(q.Build)), func(b *gavelv1.Build) error {
					return send(&gavelv1.Watched{Tag: q.Tag, Build: b, Blobs: c.attached(q, b)})
				})
				if err != nil && ctx.Err() == nil {
					_ = send(&gavelv1.Watched{Tag: q.Tag, Code: uint32(status.Code(err))}) // the test waits for it
				}
			}()
		}
	}()
	select {
	case err := <-c.breaks:
		return err
	case <-stream.Context().Done():
		return nil
	}
}

// attached returns all blobs of a delivered result, if the watch asks for them.
func (c *coordinator) attached(q *gavelv1.WatchRequest, b *gavelv1.Build) (blobs [][]byte) {
	if !q.Results || !b.Delivered || len(b.Annex) == 0 {
		return nil
	}
	add := func(d cas.Digest) []byte {
		raw, _ := c.farm.Read(d) // the proxy's own read would fail too
		blobs = append(blobs, raw)
		return raw
	}
	var m build.Manifest
	x, err := sideoutputs.Decode(add(cas.OfSum(build.ID(b.Annex), int64(b.AnnexBytes))))
	if err == nil && wire.Decode(add(cas.OfSum(build.ID(b.Manifest), int64(b.ManifestBytes))), &m) == nil {
		for _, d := range x.Blobs() {
			add(d)
		}
		for _, o := range m.Outputs {
			add(cas.OfSum(o.Digest, int64(o.Size)))
		}
	}
	return blobs
}

func (c *coordinator) Recent(ctx context.Context, _ *gavelv1.RecentRequest) (*gavelv1.ListBuildsResponse, error) {
	list, err := c.farm.Recent(ctx)
	return &gavelv1.ListBuildsResponse{Builds: list}, err
}

func (c *coordinator) Record(ctx context.Context, q *gavelv1.RecordRequest) (*gavelv1.RecordResponse, error) {
	if q.Early {
		return &gavelv1.RecordResponse{}, c.farm.Config().Record.Open(ctx, &pipeline.Given{Build: build.ID(q.Build)})
	}
	return &gavelv1.RecordResponse{}, c.farm.Config().Record.Withhold(ctx, build.ID(q.Build))
}

func actionOf(d *repb.Digest) pipeline.Action {
	return pipeline.Action{Name: cas.Digest{Hash: d.Hash, Size: d.SizeBytes}}
}

func (c *coordinator) GetActionResult(ctx context.Context, q *repb.GetActionResultRequest) (*repb.ActionResult, error) {
	return c.farm.Config().Cache.Lookup(ctx, actionOf(q.ActionDigest), assurancepb.OrderOf(ctx))
}

func (c *coordinator) UpdateActionResult(ctx context.Context, q *repb.UpdateActionResultRequest) (*repb.ActionResult, error) {
	return q.ActionResult, c.farm.Config().Cache.Keep(ctx, actionOf(q.ActionDigest), q.ActionResult)
}
