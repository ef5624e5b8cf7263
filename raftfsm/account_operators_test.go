package raftfsm

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"

	"gavel/raftfsm/build"
)

// The index of owners follows every change of members, also while two operators list one account or machine.
func TestOwnersEqualAScan(t *testing.T) {
	const accounts = 24
	ps := &sampleState(t).participants
	rng, shared := rand.New(rand.NewPCG(63, 0)), map[bool]int{}
	machine := func(i int) string { return fmt.Sprint("m", i) }
	scan := func(is func(build.Member) bool) string {
		for _, name := range slices.Sorted(maps.Keys(ps.operators)) {
			if slices.ContainsFunc(ps.operators[name].Members, is) {
				return name
			}
		}
		return ""
	}
	for step := range 1000 {
		a := &build.Admit{Operator: fmt.Sprint("op", rng.IntN(4))}
		for range rng.IntN(4) {
			a.Members = append(a.Members, build.Member{Account: ID{byte(rng.IntN(accounts))}, Machine: []string{"", machine(rng.IntN(accounts))}[rng.IntN(2)]})
		}
		ps.setMembers(a)
		shared[ps.owners.shared]++
		for i := range accounts {
			ofAccount := scan(func(m build.Member) bool { return m.Account == ID{byte(i)} })
			ofMachine := scan(func(m build.Member) bool { return m.Machine == machine(i) })
			if ps.operatorOf(ID{byte(i)}) != ofAccount || ps.machineOwner(machine(i)) != ofMachine || ps.machineOwner("") != "" {
				t.Fatalf("step %d: account %d belongs to %q and its machine to %q, but the index has %v", step, i, ofAccount, ofMachine, ps.owners)
			}
		}
	}
	if shared[true] < 100 || shared[false] < 100 {
		t.Errorf("steps with and without a shared member: %v", shared)
	}
}
