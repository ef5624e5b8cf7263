package api

import (
	"cmp"
	"context"
	"net"

	gavelv1 "gavel/api/gavel/v1"
)

// InfoAt returns the Info of the coordinator at one address. Unlike Dial it tries no other address, so with
// Options.ReadGenesis an answer proves that a current coordinator of the farm is there. It ignores Options.Endpoints.
func InfoAt(ctx context.Context, address string, o Options) (*gavelv1.InfoResponse, error) {
	o.Endpoints = []string{address}
	o.Follow = false
	o.pinned = true
	c, err := Dial(ctx, o)
	if err != nil {
		return nil, err
	}
	defer c.Close()
	return c.Info(ctx)
}

// Probe is like InfoAt, but fails at once if nobody listens at the address, and never uses a proxy. It also returns this
// machine's host on the way there.
func Probe(ctx context.Context, address string, o Options) (info *gavelv1.InfoResponse, own string, err error) {
	conn, err := (&net.Dialer{Timeout: cmp.Or(o.Timeout, DefaultTimeout)}).DialContext(ctx, "tcp", address)
	if err != nil {
		return nil, "", err
	}
	_ = conn.Close() // nothing was sent
	own, _, _ = net.SplitHostPort(conn.LocalAddr().String())
	o.NoProxy = true
	info, err = InfoAt(ctx, address, o)
	return info, own, err
}
