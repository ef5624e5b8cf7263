package raftfsm

import (
	"crypto/ed25519"
	"crypto/sha256"
	"crypto/x509"
	"fmt"
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func check(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// key returns the public half of a participant's key as PKIX DER, and a function that signs with the key.
func key(t testing.TB, name string) (pkix []byte, sign func(msg []byte) []byte) {
	seed := sha256.Sum256([]byte(name))
	private := ed25519.NewKeyFromSeed(seed[:])
	pkix, err := x509.MarshalPKIXPublicKey(private.Public())
	check(t, err)
	return pkix, func(msg []byte) []byte { return ed25519.Sign(private, msg) }
}

// sampleGenesis founds a farm with one coordinator, a rate pool and eight workers. It is not signed yet.
func sampleGenesis(t testing.TB) *Genesis {
	public := func(name string) []byte {
		pkix, _ := key(t, name)
		return pkix
	}
	coordinator := public("coordinator")
	g := &Genesis{
		Name: "test", Currency: "credits", Rules: build.NewestRules, Params: build.DefaultParams(), AdminKey: public("admin"), ClusterKey: public("cluster"),
		Pools:        []build.Pool{{Name: "pool", Lane: build.LaneRate, Domain: build.DomainOperator, Rate: build.DefaultRateRules()}},
		Coordinators: []build.Coordinator{{ID: build.AccountID(coordinator), Name: "coordinator", Operator: "c", Key: coordinator, SealKey: make([]byte, 32)}},
	}
	for i := range 8 {
		name := fmt.Sprint("worker-", i)
		g.Founders = append(g.Founders, Founder{public(name), name, escrow.Worker})
		g.Operators = append(g.Operators, build.Admit{Operator: fmt.Sprint("op-", i), Members: []build.Member{{Account: build.AccountID(public(name)), Machine: fmt.Sprint("m-", i)}}})
	}
	return g
}

// sampleState is the state of a farm that has applied no command. Tests that send commands are in ./scenarios.
func sampleState(t testing.TB) *State {
	g := sampleGenesis(t)
	g.Operators = nil
	s, err := initialState(g, cryptography{})
	check(t, err)
	return s
}
