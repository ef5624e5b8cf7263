package fsmtest

import (
	"cmp"
	"slices"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// NewGenesis returns the unsigned genesis of a simulated farm under the newest rules. It has no participants yet.
func NewGenesis(pools ...build.Pool) *raftfsm.Genesis {
	return &raftfsm.Genesis{
		Name: "test", Currency: "credits", Simulated: true, Rules: build.NewestRules, Params: build.DefaultParams(), Pools: pools,
		AdminKey: Admin.PublicPKIX(), ClusterKey: Cluster.PublicPKIX(),
	}
}

// AddCoordinator adds a coordinator, and keeps the coordinators sorted by id.
func AddCoordinator(g *raftfsm.Genesis, k Key, name, operator string, sealKey [32]byte) {
	g.Coordinators = append(g.Coordinators, build.Coordinator{ID: k.ID(), Name: name, Operator: operator, Key: k.PublicPKIX(), SealKey: sealKey[:]})
	slices.SortFunc(g.Coordinators, func(a, b build.Coordinator) int { return wire.Compare32(a.ID, b.ID) })
}

// AddFounders adds an account for each key, with the key's name.
func AddFounders(g *raftfsm.Genesis, role escrow.Role, keys ...Key) {
	for _, k := range keys {
		g.Founders = append(g.Founders, raftfsm.Founder{Key: k.PublicPKIX(), Name: string(k), Role: role})
	}
}

// Admit lists a worker's account as a machine of an operator. It keeps the operators and their machines sorted.
func Admit(g *raftfsm.Genesis, worker build.ID, operator, machine string) {
	at, found := slices.BinarySearchFunc(g.Operators, operator, func(a build.Admit, name string) int { return cmp.Compare(a.Operator, name) })
	if !found {
		g.Operators = slices.Insert(g.Operators, at, build.Admit{Operator: operator})
	}
	o := &g.Operators[at]
	o.Members = append(o.Members, build.Member{Account: worker, Machine: machine})
	o.SortMembers()
}
