package secure

import (
	"context"
	"net"
	"sync"
	"sync/atomic"
)

// Fallback lets a client fall back to plain text with one server of an earlier release, after that server has failed to
// answer TLS. Each new connection tries TLS first, because the server may have been upgraded.
type Fallback struct {
	// Report, unless nil, is called the first time that a connection is in plain text.
	Report func()

	again    atomic.Pointer[func(context.Context) (net.Conn, error)] // opens the last connection once more
	plain    atomic.Bool                                             // whether the next connection is, if again is nil
	reported sync.Once
}

// Through wraps the dialer `open`, so that the Fallback can immediately dial the same address again in plain text.
// Without the wrapper, the first connection fails, and the caller's next connection uses plain text.
func (f *Fallback) Through(open func(context.Context, string) (net.Conn, error)) func(context.Context, string) (net.Conn, error) {
	if f == nil {
		return open
	}
	return func(ctx context.Context, address string) (net.Conn, error) {
		again := func(ctx context.Context) (net.Conn, error) { return open(ctx, address) }
		f.again.Store(&again)
		return open(ctx, address)
	}
}

// takePlain reports whether the connection that is starting should use plain text instead of TLS. It clears the flag
// that asks for plain text, so the flag applies to one connection only.
func (f *Fallback) takePlain() bool {
	if f == nil || !f.plain.Swap(false) {
		return false
	}
	f.report()
	return true
}

// reopen dials the server again for a plain-text connection. If it has no dialer, it returns an error, and makes the
// next connection use plain text.
func (f *Fallback) reopen(ctx context.Context) (net.Conn, error) {
	if f == nil {
		return nil, errPlain
	}
	again := f.again.Load()
	if again == nil {
		f.plain.Store(true)
		return nil, errPlainNext
	}
	f.report()
	return (*again)(ctx)
}

func (f *Fallback) report() {
	if f.Report != nil {
		f.reported.Do(f.Report)
	}
}
