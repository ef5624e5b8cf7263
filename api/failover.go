package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	"gavel/api/farmtls"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/grpctuning"
	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
)

// failover is a grpc.ClientConnInterface over several coordinators. If one coordinator cannot serve a unary call,
// failover retries the call at the next one, for up to f.timeout. Opening a stream is retried in the same way,
// but the caller must reopen a stream that breaks later.
type failover struct {
	timeout time.Duration
	dialer  func(ctx context.Context, address string) (net.Conn, error)
	// greet checks a coordinator's identity. If the check fails, no call may go to that coordinator.
	greet     func(context.Context, *link) error
	keepalive keepalive.ClientParameters
	given     int // the first `given` endpoints come from Options; the rest were discovered
	// These are MoreEndpoints, Contact, SeparateBulk and pinned of Options.
	more         func() []string
	contact      func([]string, error)
	separateBulk bool
	pinned       bool

	mu        sync.Mutex // guards the fields below
	racing    *race      // the running race (parallel connection attempts), or nil
	endpoints []string
	conns     []*link             // indexed like endpoints; conns[i] is nil until a coordinator has answered at endpoints[i]
	current   int                 // index of the endpoint that answered last
	doubted   map[int]bool        // endpoints at which a call timed out
	replaced  []*link             // broken connections that stay open so that their calls can finish, oldest first
	creds     *Credentials        // nil for anonymous callers and until the cluster is known
	members   []build.Coordinator // the only coordinators that may be called; nil (no membership change yet) allows all
	greeting  time.Duration       // how long the last race winner with a new connection took to connect
	closed    bool
}

var errClosed = status.Error(codes.Canceled, "client is closed")

func newFailover(endpoints []string, timeout time.Duration, dialer func(context.Context, string) (net.Conn, error), greet func(context.Context, *link) error) *failover {
	return &failover{
		timeout: timeout, dialer: dialer, greet: greet, given: len(endpoints),
		keepalive: keepalive.ClientParameters{Time: keepaliveTime, Timeout: keepaliveTimeout},
		endpoints: endpoints, conns: make([]*link, len(endpoints)), doubted: make(map[int]bool),
	}
}

func (f *failover) authenticate(c *Credentials) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.creds = c
}

// renewTokenAfter reports whether err is an authentication failure that a new token may cure. If so, it asks f.creds to discard
// the cached token.
func (f *failover) renewTokenAfter(err error) bool {
	if status.Code(err) != codes.Unauthenticated {
		return false
	}
	f.mu.Lock()
	creds := f.creds
	f.mu.Unlock()
	if creds != nil {
		creds.discardToken()
	}
	return creds != nil
}

// pick returns a connection to a coordinator that answers, the endpoint's index, and the call options. It skips
// the endpoints that were already tried, and waits no longer than limit. If no connection is ready, pick starts a
// race: it contacts the endpoints in parallel and uses the first that answers. Only one race runs at a time, and
// all waiting calls share its result.
func (f *failover) pick(ctx context.Context, method string, tried map[int]bool, limit time.Duration) (*link, int, []grpc.CallOption, error) {
	late := time.NewTimer(limit)
	defer late.Stop()
	for {
		conn, at, opts, err := f.tryPick(method, tried)
		if conn != nil || err != nil {
			return conn, at, opts, err
		}
		r, own := f.joinRace(tried)
		if own {
			if f.more != nil {
				f.addEndpoints(f.more())
			}
			err = f.runRace(ctx, tried, limit)
			if err == nil || len(tried) == 0 && ctx.Err() == nil && err != errClosed {
				f.reportContact(err)
			}
			f.finishRace(r, err, ctx.Err() == nil)
			if err != nil {
				return nil, 0, nil, err
			}
			if conn, at, opts, err = f.tryPick(method, tried); conn == nil && err == nil {
				err = status.Error(codes.Unavailable, "the connection broke right after it was opened")
			}
			return conn, at, opts, err
		}
		select {
		case <-r.over:
			if r.err != nil && r.covers(tried) {
				return nil, 0, nil, r.err
			}
		case <-late.C:
			return nil, 0, nil, status.Error(codes.Unavailable, "no coordinator has answered yet")
		case <-ctx.Done():
			return nil, 0, nil, status.FromContextError(ctx.Err()).Err()
		}
	}
}

func (f *failover) reportContact(err error) {
	if f.contact == nil {
		return
	}
	f.mu.Lock()
	addresses := slices.Clone(f.endpoints)
	f.mu.Unlock()
	f.contact(addresses, err)
}

// tryPick returns a ready connection to a coordinator, the endpoint's index, and the call options. Unlike pick, it does
// not wait: the connection is nil if none is ready.
func (f *failover) tryPick(method string, tried map[int]bool) (*link, int, []grpc.CallOption, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return nil, 0, nil, errClosed
	}
	conn, at := f.readyConn(tried)
	switch {
	case f.creds == nil || conn == nil || method == gavelv1.Farm_Info_FullMethodName:
		return conn, at, nil, nil
	case method == gavelv1.Membership_Backup_FullMethodName: // the token for a backup must be valid at this coordinator only
		return conn, at, []grpc.CallOption{grpc.PerRPCCredentials(NewCredentials(f.creds.cluster, AudienceNode(conn.id()), f.creds.signer))}, nil
	}
	return conn, at, f.credentials(), nil
}

// credentials returns the options that authenticate a call. The caller holds f.mu.
func (f *failover) credentials() []grpc.CallOption {
	if f.creds == nil {
		return nil
	}
	return []grpc.CallOption{grpc.PerRPCCredentials(f.creds)}
}

// dial creates a gRPC client for an endpoint, but does not connect yet. The caller holds f.mu.
func (f *failover) dial(endpoint string) (*link, error) {
	server := onlyOnce(farmtls.Dialing(endpoint, nil)) // greet checks the server's identity later
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(server),
		grpc.WithKeepaliveParams(f.keepalive),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: reconnect, MinConnectTimeout: infoTimeout}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(MaxAnswerBytes), grpc.MaxCallSendMsgSize(MaxListMessageBytes)),
	}
	l, open := &link{socket: server, bulk: bulkLink{opening: make(chan struct{}, 1)}}, f.dialer
	if open == nil {
		open = l.dialerFor(endpoint)
	}
	var err error
	l.ClientConn, err = grpc.NewClient(endpoint, grpctuning.Client(farmtls.Loopback(endpoint), append(options, grpc.WithUserAgent(UserAgent), grpc.WithContextDialer(server.dial(open)))...)...)
	return l, err
}

// markTimedOut marks an endpoint at which a call timed out. pick then avoids that endpoint until it is the first to answer in
// a new round of connection attempts (a race).
func (f *failover) markTimedOut(at int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.doubted[at] = true
}

func (f *failover) known() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.endpoints)
}

// tryEach calls `try` on one coordinator after another, until a call succeeds or fails with an error that is not
// retryable. perTry is the timeout for each call; 0 means no timeout. A call that times out counts as unavailable.
func (f *failover) tryEach(ctx context.Context, method string, perTry time.Duration, try func(context.Context, *grpc.ClientConn, []grpc.CallOption) error) error {
	deadline := time.Now().Add(f.timeout)
	pauses := retry.Backoff{First: backoffFirst, Most: backoffLast}
	pause := pauses.Next()
	tried := make(map[int]bool) // endpoints tried in this round
	var last error              // the last retryable error
	renewed := false
	for {
		limit := min(infoTimeout, max(time.Until(deadline), raceHeadStart))
		if len(tried) > 0 { // this round has already reached a coordinator, which can be retried, so wait only briefly for the others
			limit = min(limit, raceHeadStart+2*pause)
		}
		conn, at, opts, err := f.pick(ctx, method, tried, limit)
		picked := err == nil
		if picked {
			err = attempt(ctx, attemptTimeout(ctx, perTry), func(ctx context.Context) error { return try(ctx, f.connFor(ctx, conn, method), opts) })
		}
		if isCut(err) && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			if picked {
				f.markTimedOut(at)
			}
			return f.giveUp(cmp.Or(last, err))
		}
		if !renewed && f.renewTokenAfter(err) { // the token may have expired while this machine was suspended
			renewed = true
			continue
		}
		if err == nil || !retryable(err) {
			return err
		}
		if errors.As(err, new(proxyError)) && !f.everReached() { // no coordinator ever answered, so the proxy setting is probably wrong
			return f.giveUp(err)
		}
		roundEnds := !picked
		if picked {
			tried[at] = true
			roundEnds = len(tried) >= f.known()
		}
		// Choose the error to report if the call finally fails. An error from a picked coordinator always replaces `last`.
		// An error from f.pick only means that nobody answered, so it does not replace a coordinator's error. Nor does it
		// replace an earlier error if the deadline cut f.pick short (`hurried`).
		hurried := last != nil && limit < infoTimeout && !time.Now().Before(deadline)
		if picked || len(tried) == 0 && !cas.StoreFailed(last) && !isUnfit(last) && !hurried {
			last = err
		}
		if errors.Is(err, errSlow) {
			f.markTimedOut(at)
		}
		if ctx.Err() != nil || !time.Now().Before(deadline) || roundEnds && !retry.Pause(ctx, pause) {
			return f.giveUp(last)
		}
		if roundEnds {
			pause = pauses.Next()
			clear(tried)
		}
	}
}

var errSlow = status.Error(codes.Unavailable, "no answer in time")

// attemptTimeout returns the time limit for one try of a call: perTry, but at most half of the caller's remaining time, so
// that another coordinator can still answer.
func attemptTimeout(ctx context.Context, perTry time.Duration) time.Duration {
	if deadline, ok := ctx.Deadline(); ok && perTry > 0 {
		return min(perTry, time.Until(deadline)/2)
	}
	return perTry
}

func attempt(ctx context.Context, limit time.Duration, try func(context.Context) error) error {
	if limit <= 0 {
		return try(ctx)
	}
	bounded, cancel := context.WithTimeout(ctx, limit)
	defer cancel()
	err := try(bounded)
	if err != nil && bounded.Err() != nil && ctx.Err() == nil {
		return errSlow
	}
	return err
}

// unservedError is the error of a call that no coordinator could serve. It wraps both ErrNoCluster and the error of one failed try.
type unservedError struct {
	endpoints []string
	last      error
}

func (e *unservedError) Error() string {
	at := strings.Join(e.endpoints, ", ")
	if cas.StoreFailed(e.last) {
		return fmt.Sprintf("the farm at %s cannot act now: %s; builds wait until the store works again", at, status.Convert(e.last).Message())
	}
	if isUnfit(e.last) {
		return fmt.Sprintf("the farm at %s cannot act now: %s (see `gavel cluster status`)", at, status.Convert(e.last).Message())
	}
	if issuerFailed(e.last) {
		return fmt.Sprintf("the farm at %s cannot check the token: %s; try again when the coordinators can reach the token's issuer", at, status.Convert(e.last).Message())
	}
	if status.Code(e.last) == codes.Aborted {
		return fmt.Sprintf("the farm at %s cannot act now: %s; more than half of its coordinators must run (see `gavel cluster status`)", at, status.Convert(e.last).Message())
	}
	if errors.As(e.last, new(proxyError)) {
		return fmt.Sprintf("%v: %s", ErrNoCluster, status.Convert(e.last).Message())
	}
	return fmt.Sprintf("%v at %s: is `gavel up` running? (%s)", ErrNoCluster, at, status.Convert(e.last).Message())
}

func (e *unservedError) Unwrap() []error { return []error{ErrNoCluster, e.last} }

// GRPCStatus returns a status that stops gRPC clients, such as the blob store client, from retrying the call. More
// retries are useless, because failover has already retried the call for its full time limit (failover.timeout).
func (e *unservedError) GRPCStatus() *status.Status {
	s := status.New(codes.DeadlineExceeded, e.Error()).Proto()
	s.Details = status.Convert(e.last).Proto().GetDetails() // lets cas.StoreFailed recognise the error
	return status.FromProto(s)
}

func (f *failover) giveUp(last error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return &unservedError{endpoints: append([]string(nil), f.endpoints...), last: last}
}

// tryLimit returns the timeout for one try of a unary method, or 0 for no timeout. Most methods have no timeout,
// because they can take long; Deliver, for example, reads every output. Keepalive detects dead connections
// instead.
func tryLimit(method string) time.Duration {
	switch method {
	case gavelv1.Farm_Info_FullMethodName:
		return infoTimeout
	case gavelv1.Farm_Send_FullMethodName:
		return sendTimeout
	}
	return 0
}

func (f *failover) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	return f.tryEach(ctx, method, tryLimit(method), func(ctx context.Context, conn *grpc.ClientConn, extra []grpc.CallOption) error {
		return conn.Invoke(ctx, method, args, reply, append(extra, opts...)...)
	})
}

// awaitCoordinator waits until a coordinator answers.
func (f *failover) awaitCoordinator(ctx context.Context) error {
	return f.tryEach(ctx, gavelv1.Farm_Info_FullMethodName, 0, func(context.Context, *grpc.ClientConn, []grpc.CallOption) error { return nil })
}

func (f *failover) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	var stream grpc.ClientStream
	err := f.tryEach(ctx, method, 0, func(ctx context.Context, conn *grpc.ClientConn, extra []grpc.CallOption) error {
		var err error
		stream, err = conn.NewStream(ctx, desc, method, append(extra, opts...)...)
		if err == nil {
			stream = failoverStream{stream, ctx, f, conn}
		}
		return err
	})
	return stream, err
}

func (f *failover) close() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.closed = true
	var errs []error
	for _, conn := range append(f.replaced, f.conns...) {
		if conn != nil {
			errs = append(errs, conn.Close())
		}
	}
	f.replaced, f.conns = nil, make([]*link, len(f.endpoints))
	return errors.Join(errs...)
}
