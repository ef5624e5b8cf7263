package api

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/raftfsm/build"
)

// A client that knows a farm's id alone sends nothing to a server that cannot show that it is of
// that farm, however much it knows of it.
func TestStrangersAreRefused(t *testing.T) {
	farms := startFarm(t, 2)
	genesis := bytes.Join(farms[0].keys, nil) // the fake one has the coordinators' keys alone
	o := Options{Signer: newSigner(50), Cluster: cluster, Timeout: time.Minute, ReadGenesis: func(raw []byte) ([32]byte, [][]byte, error) {
		if !bytes.Equal(raw, genesis) {
			return [32]byte{1}, nil, nil
		}
		return cluster, slices.Collect(slices.Chunk(raw, len(raw)/2)), nil
	}}
	for what, change := range map[string]func(*fakeFarm){
		"signs with another key":  func(f *fakeFarm) { f.signer = newSigner(99) },
		"signs nothing":           func(f *fakeFarm) { f.mute = true },
		"has a genesis of others": func(f *fakeFarm) { f.keys = [][]byte{f.signer.PublicPKIX()} },
	} {
		stranger := startFarm(t, 1)[0]
		stranger.signer, stranger.keys = newSigner(0), farms[0].keys
		change(stranger)
		o.Endpoints = []string{stranger.address}
		if _, err := Dial(t.Context(), o); !errors.Is(err, ErrStranger) {
			t.Errorf("a server that %s: %v", what, err)
		}
		o.Endpoints = append(o.Endpoints, farms[1].address)
		c, err := Dial(t.Context(), o)
		if err != nil {
			t.Fatal(err)
		}
		if _, err := c.Do(t.Context(), build.TypeStake, payload); err != nil || stranger.sends > 0 {
			t.Errorf("beside a server that %s: %v, which got %d commands", what, err, stranger.sends)
		}
		if err := c.Close(); err != nil {
			t.Error(err)
		}
	}
}

// replaying signs another challenge than the client's.
type replaying struct{ *fakeFarm }

func (r replaying) Info(ctx context.Context, _ *gavelv1.InfoRequest) (*gavelv1.InfoResponse, error) {
	return r.fakeFarm.Info(ctx, &gavelv1.InfoRequest{Challenge: make([]byte, challengeBytes)})
}

// Each of these servers passes all checks of the greeting but one.
func TestEachCheckOfTheGreetingCounts(t *testing.T) {
	farms := startFarm(t, 2)
	for _, c := range []struct {
		server      gavelv1.FarmServer
		certifiedBy *fakeFarm
		genesisOf   [32]byte
		refusal     string
	}{
		{farms[0], farms[0], cluster, ""},
		{replaying{farms[0]}, farms[0], cluster, "signed the challenge"},
		{farms[0], farms[1], cluster, "from different coordinators"},
		{farms[0], farms[0], [32]byte{1}, "its genesis belongs to cluster 01000000"},
	} {
		o := Options{Signer: newSigner(50), Cluster: cluster, Timeout: time.Minute}
		o.ReadGenesis = func([]byte) ([32]byte, [][]byte, error) { return c.genesisOf, farms[0].keys, nil }
		afar(&o, serveFarm(t, c.server, encrypted(t, c.certifiedBy.signer)))
		err := commandTo(t, o)
		if c.refusal == "" && err != nil || c.refusal != "" && !(errors.Is(err, ErrStranger) && strings.Contains(err.Error(), c.refusal)) {
			t.Errorf("%v, want the refusal %q", err, c.refusal)
		}
	}
}

// A dead server may come back, so the client goes on. Its error still says that it met a stranger.
func TestAStrangerBesideADeadServerIsMarked(t *testing.T) {
	farms := startFarm(t, 2)
	for other, want := range map[string]bool{farms[1].address: true, deadEndpoint(t): false} {
		o := foundedBy(farms[0], deadEndpoint(t), other)
		o.Timeout = 500 * time.Millisecond
		_, err := Dial(t.Context(), o)
		if errors.As(err, new(interface{ MetStranger() })) != want || !errors.Is(err, ErrNoCluster) || errors.Is(err, ErrStranger) {
			t.Errorf("with a stranger %v: %v", want, err)
		}
	}
}
