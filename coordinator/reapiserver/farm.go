package reapiserver

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"iter"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/coordinator/service"
	"gavel/internal/base/retry"
	"gavel/internal/reapi/pipeline"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

const (
	// commandValidity is how long a command may take to be applied.
	commandValidity = 5 * time.Minute
	// timeout is how long a call is retried while the cluster has no leader or no working store. againAfter is the pause
	// between tries.
	timeout    = api.DefaultTimeout
	againAfter = 100 * time.Millisecond
)

// pipelineConfig returns the configuration of a pipeline that runs Remote Execution requests inside this coordinator,
// with the account and build settings in o.
func (d *Service) pipelineConfig(o *tenantConfig) pipeline.Config {
	here, cache := &farm{d.Farm, o}, results{d.Cache, o.Account}
	return pipeline.Config{
		Order: o.pipeline, Farm: here, Store: newStore(d.Farm, o.Account), Cache: cache, Claims: claimsOf{cache, d.arbiter},
		Record: d.Book.Of(o.Order, d.Farm.FSM), Direct: d.workers.For(o.Account, o.pool, o.validators),
		Recent: here.recent, RecentHere: here.recentHere, Workers: here.workers, RunTimes: d.times.Of(o.Account), Log: d.Log,
		Note: func(ctx context.Context, invocation string, a *gavelv1.InvocationAnswer) error {
			return retryWhileUnavailable(ctx, func() error { return d.Note(ctx, o.Account, invocation, a) })
		},
		Demand: func(_ context.Context, r *gavelv1.DemandReport) error { return d.Farm.TakeDemand(o.Account, r) },
	}
}

// Parts returns the pipeline configuration for the order under which a call is made. The contract test of the pipeline
// uses it.
func (d *Service) Parts(call context.Context) (pipeline.Config, error) {
	c, err := d.identify(call)
	if err != nil {
		return pipeline.Config{}, err
	}
	o, err := c.order.load()
	if err != nil {
		return pipeline.Config{}, err
	}
	return d.pipelineConfig(o), nil
}

// farm implements pipeline.Farm for an order, in the coordinator's process.
type farm struct {
	*service.Server
	order *tenantConfig
}

func (f *farm) Info(ctx context.Context) (*gavelv1.InfoResponse, error) {
	return f.Server.Info(ctx, &gavelv1.InfoRequest{})
}

// retryWhileUnavailable repeats a call while the cluster cannot serve it.
func retryWhileUnavailable(ctx context.Context, call func() error) error {
	for begun := time.Now(); ; {
		err := call()
		if code := status.Code(err); code != codes.Aborted && code != codes.Unavailable {
			return err
		}
		if time.Since(begun) > timeout || !retry.Pause(ctx, againAfter) {
			return fmt.Errorf("%w: %w", api.ErrNoCluster, err)
		}
	}
}

// Do signs a command with the order's key, sends it, and returns its receipt. Under a standing order, a submission is
// sent as SubmitFor and signed by the coordinator.
func (f *farm) Do(ctx context.Context, kind build.Type, payload wire.Record) (receipt *gavelv1.Receipt, err error) {
	if submit, ok := payload.(*build.Submit); ok && f.order.ID != (build.ID{}) {
		return f.submitFor(ctx, &submit.Terms)
	}
	key := build.AccountID(f.order.key.PublicPKIX())
	m := build.Command{Version: build.Version, Type: kind, Payload: wire.Encode(payload)}
	_, _ = rand.Read(m.Request[:]) // never fails
	if m.Sender, err = f.AccountOf(key); err != nil {
		return nil, err
	}
	var cluster build.ID
	f.FSM.Read(func(st *raftfsm.State) {
		cluster, m.ValidUntilMillis = st.Cluster(), f.Clock.Now(st)+commandValidity.Milliseconds()
	})
	if m.Signature, err = f.order.key.Sign(m.SigningBytes(cluster)); err != nil {
		return nil, fmt.Errorf("signing a %s command: %w", kind, err)
	}
	err = retryWhileUnavailable(ctx, func() (err error) {
		receipt, err = f.Send(service.As(ctx, key), &gavelv1.SendRequest{Command: wire.Encode(&m)})
		return err
	})
	switch {
	case errors.Is(err, api.ErrNoCluster):
		return nil, fmt.Errorf("%w: %w", api.ErrOutcomeUnknown, err)
	case err == nil && receipt.Code != uint32(build.Done):
		return receipt, &api.RefusedError{Code: build.Code(receipt.Code), Detail: receipt.Detail}
	}
	return receipt, err
}

func (f *farm) WatchBuild(ctx context.Context, id [32]byte) iter.Seq2[*gavelv1.Build, error] {
	return sequence(func(send func(*gavelv1.Build) error) error {
		return retryWhileUnavailable(ctx, func() error { return f.FollowBuild(ctx, f.order.Account, id, send) })
	})
}

func (f *farm) ReadLog(ctx context.Context, id [32]byte, follow bool) iter.Seq2[*gavelv1.LogChunk, error] {
	return sequence(func(send func(*gavelv1.LogChunk) error) error {
		return f.FollowLog(ctx, f.order.Account, id, follow, send)
	})
}

var errEnough = errors.New("the reader stopped reading")

// sequence yields the messages of a stream, and then its error.
func sequence[M any](stream func(send func(*M) error) error) iter.Seq2[*M, error] {
	return func(yield func(*M, error) bool) {
		err := stream(func(m *M) error {
			if !yield(m, nil) {
				return errEnough
			}
			return nil
		})
		if err != nil && !errors.Is(err, errEnough) {
			yield(nil, err)
		}
	}
}

func (f *farm) recent(ctx context.Context) ([]*gavelv1.Build, error) {
	if err := retryWhileUnavailable(ctx, func() error { return f.CatchUp(ctx) }); err != nil {
		return nil, err
	}
	return f.recentHere(), nil
}

func (f *farm) recentHere() []*gavelv1.Build { return recent(f.Server, f.order.Account, f.order.ID) }

func (f *farm) workers(context.Context) (all []*gavelv1.Worker, _ error) {
	f.FSM.Read(func(st *raftfsm.State) {
		for _, w := range st.Workers() {
			all = append(all, &gavelv1.Worker{Pool: w.Pool, Absent: w.Absent, Draining: w.Draining})
		}
	})
	return all, nil
}

// store implements pipeline.Store.
type store struct {
	cas.InProcess
	farm    *service.Server
	account build.ID
}

func newStore(farm *service.Server, account build.ID) store {
	return store{cas.InProcess{Store: farm.Blobs.View(account)}, farm, account}
}

func (s store) PutAll(ctx context.Context, blobs map[cas.Digest][]byte) error {
	var all []cas.Content
	for d, raw := range blobs {
		all = append(all, cas.Content{Digest: d, Data: raw})
	}
	return retryWhileUnavailable(ctx, func() error { return cmp.Or(cas.PutAll(ctx, s.Store, all)...) })
}
