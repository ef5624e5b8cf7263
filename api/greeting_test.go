package api

import (
	"bytes"
	"errors"
	"slices"
	"testing"
	"time"

	"gavel/raftfsm/build"
)

// A client that knows a farm's id alone sends nothing to a server that cannot show that it is of
// that farm, however much it knows of it.
func TestStrangersAreRefused(t *testing.T) {
	farms := startFarm(t, 2)
	genesis := bytes.Join(farms[0].keys, nil) // the fake one has the coordinators' keys alone
	o := Options{Signer: newSigner(50), Cluster: cluster, Patience: time.Minute, ReadGenesis: func(raw []byte) ([32]byte, [][]byte, error) {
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
