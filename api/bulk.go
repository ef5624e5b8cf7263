package api

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc"
	"google.golang.org/grpc/connectivity"

	gavelv1 "gavel/api/gavel/v1"
)

// A connection delivers its bytes in order, so on a slow line a small message can wait for seconds behind a blob. With
// Options.SeparateBulk, each link therefore gets a second connection to the same coordinator, for blobs and logs.

// bulkMethods are the calls that can fill a line.
var bulkMethods = map[string]bool{
	readMethod:  true,
	writeMethod: true,
	repb.ContentAddressableStorage_BatchReadBlobs_FullMethodName:   true,
	repb.ContentAddressableStorage_BatchUpdateBlobs_FullMethodName: true,
	repb.ContentAddressableStorage_GetTree_FullMethodName:          true,
	gavelv1.Farm_AppendLog_FullMethodName:                          true,
}

// bulkLink is the second connection of a link. It is opened at its first use, and again after it has broken.
type bulkLink struct {
	conn     atomic.Pointer[link] // nil until it was opened
	opening  chan struct{}        // has a token while a call opens conn; it guards failedAt
	failedAt time.Time
}

func (b *bulkLink) ready() *link {
	if l := b.conn.Load(); l != nil && l.GetState() == connectivity.Ready {
		return l
	}
	return nil
}

// connFor returns the connection of l that carries a method. That is the first connection if no second one can be opened to
// the same coordinator, as behind a load balancer.
func (f *failover) connFor(ctx context.Context, l *link, method string) *grpc.ClientConn {
	if !f.separateBulk || !bulkMethods[method] {
		return l.ClientConn
	}
	if l.bulk.ready() == nil {
		f.openBulk(ctx, l)
	}
	if second := l.bulk.ready(); second != nil {
		return second.ClientConn
	}
	return l.ClientConn
}

// openBulk opens the second connection of l. After a failure it does nothing for restTime.
func (f *failover) openBulk(ctx context.Context, l *link) {
	select {
	case l.bulk.opening <- struct{}{}:
		defer func() { <-l.bulk.opening }()
	case <-ctx.Done():
		return
	}
	if l.bulk.ready() != nil || time.Since(l.bulk.failedAt) < restTime {
		return
	}
	second, err := f.connectAgain(ctx, l)
	if err != nil {
		if ctx.Err() == nil { // a caller that gives up says nothing about the coordinator
			l.bulk.failedAt = time.Now()
		}
		return
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.replace(l.bulk.conn.Swap(second))
	if f.closed || l.GetState() != connectivity.Ready { // l was closed or cut meanwhile
		_ = second.Close()
	}
}

var errOtherCoordinator = errors.New("another coordinator answers at the same address")

// connectAgain opens another connection to the coordinator of l.
func (f *failover) connectAgain(ctx context.Context, l *link) (*link, error) {
	f.mu.Lock()
	second, err := f.dial(l.Target())
	f.mu.Unlock()
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(ctx, infoTimeout)
	defer cancel()
	if err = f.open(ctx, second); err == nil && second.id() != l.id() {
		err = errOtherCoordinator
	}
	if err != nil {
		return nil, errors.Join(err, second.Close())
	}
	return second, nil
}
