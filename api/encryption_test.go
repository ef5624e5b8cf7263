package api

import (
	"context"
	"errors"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials"
	"google.golang.org/grpc/credentials/insecure"

	"gavel/api/farmtls"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// encrypted are the credentials of a coordinator with an identity key.
func encrypted(t *testing.T, identity farmtls.Signer) credentials.TransportCredentials {
	t.Helper()
	certificate, err := farmtls.NewCertificate(cluster, identity)
	if err != nil {
		t.Fatal(err)
	}
	return farmtls.Serving(farmtls.NewDoor(farmtls.GRPC, certificate, nil))
}

// afar has a client take a loopback server for one on another machine.
func afar(o *Options, address string) {
	o.Endpoints = []string{"192.0.2.1:7300"}
	o.Dial = func(ctx context.Context, _ string) (net.Conn, error) { return dialTCP(ctx, address) }
}

func serveFarm(t *testing.T, farm gavelv1.FarmServer, c credentials.TransportCredentials) (address string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	s := grpc.NewServer(grpc.Creds(c))
	gavelv1.RegisterFarmServer(s, farm)
	go s.Serve(l)
	t.Cleanup(s.Stop)
	return l.Addr().String()
}

// relay passes what it is asked on to a coordinator, and counts the calls that have a token.
type relay struct {
	gavelv1.UnimplementedFarmServer
	to     gavelv1.FarmClient
	tokens atomic.Int64
}

func (r *relay) Info(ctx context.Context, in *gavelv1.InfoRequest) (*gavelv1.InfoResponse, error) {
	if HasToken(ctx) {
		r.tokens.Add(1)
	}
	return r.to.Info(ctx, in)
}

func (r *relay) Self(ctx context.Context, in *gavelv1.SelfRequest) (*gavelv1.SelfResponse, error) {
	r.tokens.Add(1)
	return r.to.Self(ctx, in)
}

// trusting are the two ways in which a client knows a farm's coordinators.
func trusting(keys [][]byte) map[string]Options {
	o := Options{Signer: newSigner(50), Cluster: cluster, Timeout: time.Minute}
	byID, byKeys := o, o
	byID.ReadGenesis = func([]byte) ([32]byte, [][]byte, error) { return cluster, keys, nil }
	byKeys.CoordinatorKeys = keys
	return map[string]Options{"the farm's id": byID, "the coordinators' keys": byKeys}
}

// Somebody on the way can pass on a coordinator's greeting, but then encrypts with a key that no
// coordinator has signed. The client sends no token there.
func TestRelayedGreeting(t *testing.T) {
	farm := startFarm(t, 1)[0]
	conn, err := grpc.NewClient(farm.address, grpc.WithTransportCredentials(insecure.NewCredentials()))
	if err != nil {
		t.Fatal(err)
	}
	defer conn.Close()
	for knows, o := range trusting(farm.keys) {
		r := &relay{to: gavelv1.NewFarmClient(conn)}
		afar(&o, serveFarm(t, r, encrypted(t, newSigner(66))))
		if _, err := Dial(t.Context(), o); !errors.Is(err, ErrStranger) || r.tokens.Load() > 0 {
			t.Errorf("a client that knows %s: %v; %d tokens were sent", knows, err, r.tokens.Load())
		}
		afar(&o, serveFarm(t, farm, encrypted(t, farm.signer)))
		c, err := Dial(t.Context(), o)
		if err != nil {
			t.Fatalf("a client that knows %s, at the coordinator: %v", knows, err)
		}
		if _, err := c.Do(t.Context(), build.TypeStake, payload); err != nil {
			t.Errorf("a client that knows %s, at the coordinator: %v", knows, err)
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}
}

// Somebody on the way can answer a TLS handshake in plain text. The client does not go on without TLS.
func TestClientRefusesPlainTextFromAnotherMachine(t *testing.T) {
	farm := startFarm(t, 1)[0]
	for knows, o := range trusting(farm.keys) {
		o.Timeout = 5 * time.Second // the client tries until it ends
		afar(&o, serveFarm(t, farm, insecure.NewCredentials()))
		if _, err := Dial(t.Context(), o); err == nil || !strings.Contains(err.Error(), "does not use TLS, which gavel requires") {
			t.Errorf("a client that knows %s: %v", knows, err)
		}
	}
}
