package sim

import (
	"context"
	"math/rand/v2"
	"net"
	"time"

	"google.golang.org/grpc"

	"gavel/api"
	"gavel/api/farmtls"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// treasurer mints and burns credits, and sends each command again now and then.
type treasurer struct {
	farm   *farm
	random *rand.Rand
}

func (t *treasurer) run(ctx context.Context) {
	const host = "10.0.3.1"
	c, err := t.farm.dial(ctx, host, t.farm.admin, t.random.IntN(len(t.farm.nodes)))
	if err != nil {
		return
	}
	defer c.Close()
	for retry.Pause(ctx, time.Duration(t.random.Int64N(int64(4*time.Second)))) {
		to := t.farm.buyers[t.random.IntN(len(t.farm.buyers))]
		kind, m := build.TypeMint, &build.Money{Account: to.ID, Amount: escrow.One + escrow.Credits(t.random.Int64N(int64(escrow.One)))}
		if t.random.IntN(3) == 0 {
			kind = build.TypeBurn
		}
		var request [16]byte
		for i := range request {
			request[i] = byte(t.random.Uint32())
		}
		for range 1 + t.random.IntN(3) {
			r, err := insist(ctx, func() (*gavelv1.Receipt, error) { return c.DoAs(ctx, request, kind, m) })
			if err == nil {
				t.farm.acknowledged(request, r)
			}
		}
	}
}

// traitor is a coordinator that sends its peers commands that nobody has signed.
type traitor struct {
	farm   *farm
	random *rand.Rand
}

func (t *traitor) run(ctx context.Context) {
	from, to := t.farm.nodes[0], t.farm.nodes[1]
	address := net.JoinHostPort(to.host, grpcPort)
	conn, err := grpc.NewClient(address, grpc.WithTransportCredentials(farmtls.Dialing(address, nil)),
		grpc.WithPerRPCCredentials(api.NewCredentials(t.farm.genesis.Digest(), api.AudienceNode(to.key.ID), from.key)),
		grpc.WithContextDialer(func(ctx context.Context, address string) (net.Conn, error) {
			return t.farm.net.dialer(from.host)(ctx, address)
		}))
	if err != nil {
		t.farm.history.find("the traitor cannot connect: %v", err)
		return
	}
	defer conn.Close()
	for retry.Pause(ctx, time.Duration(t.random.Int64N(int64(5*time.Second)))) {
		m := build.Command{
			Version: build.Version, Type: build.TypeMint, Sender: t.farm.admin.ID, ValidUntilMillis: time.Hour.Milliseconds() / 2, Signature: make([]byte, 64),
			Payload: wire.Encode(&build.Money{Account: t.farm.buyers[0].ID, Amount: escrow.One}),
		}
		for i := range m.Request {
			m.Request[i] = byte(t.random.Uint32())
		}
		bounded, cancel := context.WithTimeout(ctx, 2*time.Second)
		_, _ = gavelv1.NewNodeClient(conn).Propose(bounded, &gavelv1.ProposeRequest{Commands: [][]byte{wire.Encode(&m)}}) // the history sees what came of it
		cancel()
	}
}
