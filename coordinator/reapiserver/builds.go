package reapiserver

import (
	"context"
	"errors"
	"io"
	"sync"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/coordinator/service"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// builds implements the gRPC service Builds, for pipelines that run outside this coordinator, such as in gavel proxy.
type builds struct {
	gavelv1.UnimplementedBuildsServer
	farm *service.Server
}

// admit authenticates a call, counts it against the limits, and refuses a key without an account. Call leave when the
// call ends.
func (b builds) admit(ctx context.Context) (account build.ID, leave func(), err error) {
	if account, leave, err = b.farm.Admit(ctx); err == nil && !b.farm.Known(account) {
		leave()
		err = status.Error(codes.PermissionDenied, "your key has no account in this farm; ask its admin for one")
	}
	return account, leave, err
}

// Watch implements gavelv1.BuildsServer. One stream may have at most 2×raftfsm.MaxUnderWay watches open, which is
// twice the farm's limit of builds in progress.
func (b builds) Watch(stream grpc.BidiStreamingServer[gavelv1.WatchRequest, gavelv1.Watched]) error {
	account, leave, err := b.admit(stream.Context())
	if err != nil {
		return err
	}
	defer leave()
	var all sync.WaitGroup
	defer all.Wait()
	life, end := context.WithCancel(stream.Context())
	defer end()
	var mu sync.Mutex
	sending := make(chan struct{}, 1)        // full during a Send
	stops := map[uint64]context.CancelFunc{} // guarded by mu
	send := func(m *gavelv1.Watched) error {
		sending <- struct{}{}
		defer func() { <-sending }()
		return stream.Send(m)
	}
	results := newAttacher(account, b.farm.Blobs.View(account))
	for {
		q, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		ctx, stop := context.WithCancel(life)
		mu.Lock()
		old, many := stops[q.Tag], len(stops) >= 2*raftfsm.MaxUnderWay
		begins := len(q.Build) == len(build.ID{}) && old == nil && !many
		if begins {
			stops[q.Tag] = stop
		}
		mu.Unlock()
		if !begins {
			stop()
			if len(q.Build) > 0 {
				return status.Errorf(codes.InvalidArgument, "a watch needs an unused tag and a build id of 32 bytes, and at most %d watches may be open", 2*raftfsm.MaxUnderWay)
			} else if old != nil {
				old()
			}
			continue
		}
		all.Go(func() {
			defer stop()
			err := b.farm.FollowBuild(ctx, account, build.ID(q.Build), func(v *gavelv1.Build) error {
				m := &gavelv1.Watched{Tag: q.Tag, Build: v}
				if q.Results {
					return results.send(life, m, send)
				}
				return send(m)
			})
			mu.Lock()
			delete(stops, q.Tag)
			mu.Unlock()
			why := status.Convert(err)
			if err != nil && ctx.Err() == nil {
				_ = send(&gavelv1.Watched{Tag: q.Tag, Code: uint32(why.Code()), Message: why.Message()}) // Recv learns of a broken stream
			}
		})
	}
}

// Recent implements gavelv1.BuildsServer.
func (b builds) Recent(ctx context.Context, _ *gavelv1.RecentRequest) (*gavelv1.ListBuildsResponse, error) {
	account, leave, err := b.admit(ctx)
	if err != nil {
		return nil, err
	}
	defer leave()
	if err := b.farm.CatchUp(ctx); err != nil {
		return nil, err
	}
	return &gavelv1.ListBuildsResponse{Builds: recent(b.farm, account, build.ID{})}, nil
}

// recent lists an account's newest builds that were submitted under the given standing order, or under none if order is
// zero. Orders are kept apart because each has its own key for command output. Only the fields that
// pipeline.Config.Recent documents are set.
func recent(farm *service.Server, account, order build.ID) (out []*gavelv1.Build) {
	farm.FSM.Read(func(st *raftfsm.State) {
		for _, b := range st.Builds() {
			id, action := b.ID, b.Terms.ActionDigest
			if b.Requester == account && b.Order == order && b.Contest == nil && len(out) < pipeline.MaxRecent {
				out = append(out, &gavelv1.Build{
					Id: id[:], State: b.State.String(), Pool: b.Terms.Pool, Terms: wire.Encode(&b.Terms), ActionDigest: action[:], ActionBytes: b.Terms.ActionBytes,
					SubmittedMillis: b.SubmittedAt, SettledMillis: b.SettledAt, Delivered: b.Delivers,
				})
			}
		}
	})
	return out
}
