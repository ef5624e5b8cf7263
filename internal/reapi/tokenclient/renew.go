package tokenclient

import (
	"context"
	"errors"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"gavel/api/client"
	"gavel/internal/reapi/tokens"
)

// ErrRevoked says that the token of a Holder was revoked. A Holder never replaces such a token.
var ErrRevoked = errors.New("its token was revoked")

// Holder holds and renews the token of a long-running process. A renewal opens a new standing order, so an order with a
// total spending limit must not be renewed.
type Holder struct {
	farm   *client.Farm
	order  Order
	renews bool

	renewing sync.Mutex // held while newest is replaced
	newest   atomic.Pointer[held]
}

// held is the current token together with the token that it replaced. The previous token stays valid for the calls that
// began with it.
type held struct {
	token    tokens.Token
	previous *tokens.Token
	opened   time.Time // by the wall clock, which goes on while the machine sleeps
}

// Hold opens a standing order and returns a Holder for its token. If renews is true, the Holder replaces the order when
// half of its lifetime has passed.
func Hold(ctx context.Context, farm *client.Farm, order Order, renews bool) (*Holder, error) {
	opened := time.Now().Round(0)
	token, err := Open(ctx, farm, order)
	if err != nil {
		return nil, err
	}
	h := &Holder{farm: farm, order: order, renews: renews}
	h.newest.Store(&held{token: token, opened: opened})
	return h, nil
}

// Token returns the token for a call. It waits for a renewal only if the token is about to expire, as after a sleep.
// The error is a gRPC status.
func (h *Holder) Token(ctx context.Context) (string, error) {
	if now := h.newest.Load(); h.renews && time.Since(now.opened) > h.order.For/10*9 {
		if err := h.renew(ctx, now); errors.Is(err, ErrRevoked) {
			return "", status.Errorf(codes.Unauthenticated, "the proxy's order is over: %v", err)
		} else if err != nil {
			return "", status.Errorf(codes.Unavailable, "renewing the proxy's order: %v", err)
		}
	}
	return h.newest.Load().token.String(), nil
}

// Keep renews the token if the renewal is due, or if the farm rejects the token. Call it periodically. After any error
// except ErrRevoked, the next call tries again.
func (h *Holder) Keep(ctx context.Context) error {
	now := h.newest.Load()
	if !h.renews || time.Since(now.opened) < h.order.For/2 {
		asToken := metadata.AppendToOutgoingContext(ctx, "authorization", "Bearer "+now.token.String())
		_, err := repb.NewContentAddressableStorageClient(h.farm.BlobConn()).FindMissingBlobs(asToken, &repb.FindMissingBlobsRequest{})
		if status.Code(err) != codes.Unauthenticated {
			return err
		}
	}
	return h.renew(ctx, now)
}

// renew replaces the token old, unless another call has already done so. If the Holder is not set to renew, it only
// checks whether the token was revoked.
func (h *Holder) renew(ctx context.Context, old *held) error {
	h.renewing.Lock()
	defer h.renewing.Unlock()
	if h.newest.Load() != old {
		return nil
	}
	list, err := List(ctx, h.farm)
	i := slices.IndexFunc(list, func(l Listed) bool { return l.Order == old.token.Order() })
	switch {
	case i >= 0 && list[i].State == Revoked:
		return ErrRevoked
	case err != nil || !h.renews:
		return err
	case i >= 0 && list[i].State == Valid && time.Since(old.opened) < h.order.For/2: // one coordinator was behind
		return nil
	}
	next := &held{opened: time.Now().Round(0)}
	if i >= 0 && list[i].State == Valid {
		next.previous = new(old.token)
	}
	if next.token, err = Open(ctx, h.farm, h.order); err == nil {
		h.newest.Store(next)
	}
	return err
}

// Revoke ends the Holder's standing orders. Answers that were given under them still get their verdicts.
func (h *Holder) Revoke(ctx context.Context) error {
	now := h.newest.Load()
	if now.previous != nil {
		_ = Revoke(ctx, h.farm, now.previous.Order()) // it may have expired since
	}
	return Revoke(ctx, h.farm, now.token.Order())
}
