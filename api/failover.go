package api

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/keepalive"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/secure"
	"gavel/cas"
	"gavel/cas/flow"
	"gavel/internal/retry"
	"gavel/raftfsm/build"
)

// failover is a grpc.ClientConnInterface over several coordinators. If one coordinator
// cannot serve a unary call, failover repeats the call at the next, until patience ends.
// It opens streams in the same way, but the caller must reopen a stream that breaks later.
type failover struct {
	patience time.Duration
	dialer   func(ctx context.Context, address string) (net.Conn, error)
	// greet asks a coordinator who it is. An error means that no call may go to it.
	greet     func(context.Context, *link) error
	keepalive keepalive.ClientParameters
	secure    bool // coordinators on other machines must speak TLS
	given     int  // how many of the endpoints the caller gave

	mu        sync.Mutex // guards what follows
	racing    *race      // nil while none is on
	endpoints []string
	conns     []*link                     // nil until a coordinator answered there
	current   int                         // where one answered last
	doubted   map[int]bool                // a call there ran out of time
	replaced  []*link                     // broken ones, oldest first
	fallbacks map[string]*secure.Fallback // by endpoint
	creds     *Credentials                // nil for anonymous callers and until the cluster is known
	members   []build.Coordinator         // who may be called; nil until members change
	closed    bool
}

var errClosed = status.Error(codes.Canceled, "client is closed")

func newFailover(endpoints []string, patience time.Duration, dialer func(context.Context, string) (net.Conn, error), greet func(context.Context, *link) error) *failover {
	return &failover{
		patience: patience, dialer: dialer, greet: greet, given: len(endpoints),
		keepalive: keepalive.ClientParameters{Time: keepaliveTime, Timeout: keepaliveTimeout},
		endpoints: endpoints, conns: make([]*link, len(endpoints)), doubted: make(map[int]bool),
		fallbacks: make(map[string]*secure.Fallback),
	}
}

func (f *failover) authenticate(c *Credentials) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.creds = c
}

// pick returns a connection to a coordinator that answers, where it stands and what to add to
// calls. It leaves out endpoints that the caller has tried, and takes limit at most. One race is on
// at a time, and all calls that need a connection meanwhile share its result.
func (f *failover) pick(ctx context.Context, method string, tried map[int]bool, limit time.Duration) (*link, int, []grpc.CallOption, error) {
	late := time.NewTimer(limit)
	defer late.Stop()
	for {
		conn, at, opts, err := f.take(method, tried)
		if conn != nil || err != nil {
			return conn, at, opts, err
		}
		r, own := f.join(tried)
		if own {
			err = f.run(ctx, tried, limit)
			f.finish(r, err, ctx.Err() == nil)
			if err != nil {
				return nil, 0, nil, err
			}
			if conn, at, opts, err = f.take(method, tried); conn == nil && err == nil {
				err = status.Error(codes.Unavailable, "the connection broke at once")
			}
			return conn, at, opts, err
		}
		select {
		case <-r.over:
			if r.err != nil && r.asked(tried) {
				return nil, 0, nil, r.err
			}
		case <-late.C:
			return nil, 0, nil, status.Error(codes.Unavailable, "no coordinator has answered yet")
		case <-ctx.Done():
			return nil, 0, nil, status.FromContextError(ctx.Err()).Err()
		}
	}
}

// take is pick without waiting: the connection is nil if none is ready.
func (f *failover) take(method string, tried map[int]bool) (*link, int, []grpc.CallOption, error) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return nil, 0, nil, errClosed
	}
	conn, at := f.ready(tried)
	switch {
	case f.creds == nil || conn == nil || method == gavelv1.Farm_Info_FullMethodName:
		return conn, at, nil, nil
	case method == gavelv1.Membership_Backup_FullMethodName: // its token is for this coordinator alone
		who := cmp.Or(conn.who.Load(), new(build.ID))
		return conn, at, []grpc.CallOption{grpc.PerRPCCredentials(NewCredentials(f.creds.cluster, AudienceNode(*who), f.creds.signer))}, nil
	}
	return conn, at, f.credentials(), nil
}

// credentials returns what signs a call in. The caller holds f.mu.
func (f *failover) credentials() []grpc.CallOption {
	if f.creds == nil {
		return nil
	}
	return []grpc.CallOption{grpc.PerRPCCredentials(f.creds)}
}

// fallback is how to go on with a coordinator of an earlier release, nil if that is not allowed. The
// caller holds f.mu.
func (f *failover) fallback(endpoint string) *secure.Fallback {
	if f.secure {
		return nil
	}
	if f.fallbacks[endpoint] == nil {
		f.fallbacks[endpoint] = new(secure.Fallback)
	}
	return f.fallbacks[endpoint]
}

// dial prepares a connection. The caller holds f.mu.
func (f *failover) dial(endpoint string) (*link, error) {
	fallback := f.fallback(endpoint)
	server := onlyOnce(secure.Dialing(endpoint, nil, fallback)) // greet checks who it is
	options := []grpc.DialOption{
		grpc.WithTransportCredentials(server),
		grpc.WithKeepaliveParams(f.keepalive),
		grpc.WithConnectParams(grpc.ConnectParams{Backoff: reconnect, MinConnectTimeout: infoTimeout}),
		grpc.WithDefaultCallOptions(grpc.MaxCallRecvMsgSize(MaxAnswerBytes), grpc.MaxCallSendMsgSize(MaxListMessageBytes)),
	}
	if f.dialer != nil {
		options = append(options, grpc.WithContextDialer(server.dial(fallback.Through(f.dialer))))
	} else if !proxied(endpoint) {
		options = append(options, grpc.WithContextDialer(server.dial(fallback.Through(dialTCP))))
	}
	conn, err := grpc.NewClient(endpoint, flow.Client(options...)...)
	if err != nil {
		return nil, err
	}
	return &link{ClientConn: conn, socket: server}, nil
}

// doubt has the next call ask again who answers, because a call at this endpoint ran out of time.
func (f *failover) doubt(at int) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.doubted[at] = true
}

// known is how many endpoints there are now.
func (f *failover) known() int {
	f.mu.Lock()
	defer f.mu.Unlock()
	return len(f.endpoints)
}

// each runs try on one coordinator after another until it succeeds, or fails with an error
// that no other coordinator would change. perTry limits how long one try takes, unless it
// is 0; a try that takes longer counts as unavailable.
func (f *failover) each(ctx context.Context, method string, perTry time.Duration, try func(context.Context, *grpc.ClientConn, []grpc.CallOption) error) error {
	deadline := time.Now().Add(f.patience)
	pause := backoffFirst
	tried := make(map[int]bool) // in this round
	var last error              // the last one after which another coordinator may still succeed
	for {
		limit := min(infoTimeout, max(time.Until(deadline), raceHeadStart))
		if len(tried) > 0 { // others answer: do not wait long for one that may be gone
			limit = min(limit, raceHeadStart+2*pause)
		}
		conn, at, opts, err := f.pick(ctx, method, tried, limit)
		picked := err == nil
		if picked {
			err = attempt(ctx, shareOf(ctx, perTry), func(ctx context.Context) error { return try(ctx, conn.ClientConn, opts) })
		}
		if isCut(err) && errors.Is(ctx.Err(), context.DeadlineExceeded) {
			if picked {
				f.doubt(at)
			}
			return f.giveUp(cmp.Or(last, err))
		}
		if err == nil || !retryable(err) {
			return err
		}
		roundEnds := !picked
		if picked {
			tried[at] = true
			roundEnds = len(tried) >= f.known()
		}
		// An answer says more than that others did not answer, or that the last try had too little time.
		hurried := last != nil && limit < infoTimeout && !time.Now().Before(deadline)
		if picked || len(tried) == 0 && !cas.StoreFailed(last) && !isUnfit(last) && !hurried {
			last = err
		}
		if errors.Is(err, errSlow) {
			f.doubt(at)
		}
		if ctx.Err() != nil || !time.Now().Before(deadline) || roundEnds && !retry.Pause(ctx, pause) {
			return f.giveUp(last)
		}
		if roundEnds {
			pause = min(2*pause, backoffLast)
			clear(tried)
		}
	}
}

// errSlow says that a try took too long.
var errSlow = status.Error(codes.Unavailable, "no answer in time")

// shareOf is how long one try may take: half of what the caller has left at most, so that another
// coordinator can still answer.
func shareOf(ctx context.Context, perTry time.Duration) time.Duration {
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

// unservedError ends a call that no coordinator could serve; it unwraps to
// ErrNoCluster and to the last answer.
type unservedError struct {
	endpoints []string
	last      error
}

func (e *unservedError) Error() string {
	at := strings.Join(e.endpoints, ", ")
	if cas.StoreFailed(e.last) {
		return fmt.Sprintf("the farm at %s cannot act now: %s; builds wait until it works again", at, status.Convert(e.last).Message())
	}
	if isUnfit(e.last) {
		return fmt.Sprintf("the farm at %s cannot act now: %s (see `gavel cluster status`)", at, status.Convert(e.last).Message())
	}
	if issuerFailed(e.last) {
		return fmt.Sprintf("the farm at %s cannot check the token: %s; try again when its coordinators reach the issuer", at, status.Convert(e.last).Message())
	}
	if status.Code(e.last) == codes.Aborted {
		return fmt.Sprintf("the farm at %s cannot act now: %s; more than half of its coordinators must run (see `gavel cluster status`)", at, status.Convert(e.last).Message())
	}
	return fmt.Sprintf("%v at %s: is `gavel up` running? (%s)", ErrNoCluster, at, status.Convert(e.last).Message())
}

func (e *unservedError) Unwrap() []error { return []error{ErrNoCluster, e.last} }

// GRPCStatus tells gRPC clients that use this connection, such as the blob store's, not to
// repeat the call: it was already repeated until patience ended.
func (e *unservedError) GRPCStatus() *status.Status {
	s := status.New(codes.DeadlineExceeded, e.Error()).Proto()
	s.Details = status.Convert(e.last).Proto().GetDetails() // for cas.StoreFailed
	return status.FromProto(s)
}

func (f *failover) giveUp(last error) error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return &unservedError{endpoints: append([]string(nil), f.endpoints...), last: last}
}

// tryLimit says how long one try of a unary method may take; 0 is no limit. Methods such
// as Deliver, which reads every output, may need long, and keepalive finds dead connections.
func tryLimit(method string) time.Duration {
	switch method {
	case gavelv1.Farm_Info_FullMethodName:
		return infoTimeout
	case gavelv1.Farm_Send_FullMethodName:
		return sendTimeout
	}
	return 0
}

// Invoke makes a unary call.
func (f *failover) Invoke(ctx context.Context, method string, args, reply any, opts ...grpc.CallOption) error {
	return f.each(ctx, method, tryLimit(method), func(ctx context.Context, conn *grpc.ClientConn, extra []grpc.CallOption) error {
		return conn.Invoke(ctx, method, args, reply, append(extra, opts...)...)
	})
}

// reach returns when a coordinator answers.
func (f *failover) reach(ctx context.Context) error {
	return f.each(ctx, gavelv1.Farm_Info_FullMethodName, 0, func(context.Context, *grpc.ClientConn, []grpc.CallOption) error { return nil })
}

// NewStream opens a stream.
func (f *failover) NewStream(ctx context.Context, desc *grpc.StreamDesc, method string, opts ...grpc.CallOption) (grpc.ClientStream, error) {
	var stream grpc.ClientStream
	err := f.each(ctx, method, 0, func(ctx context.Context, conn *grpc.ClientConn, extra []grpc.CallOption) error {
		var err error
		stream, err = conn.NewStream(ctx, desc, method, append(extra, opts...)...)
		if err == nil {
			stream = leaving{stream, ctx, f, conn}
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
