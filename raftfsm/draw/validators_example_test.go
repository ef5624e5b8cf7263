package draw_test

import (
	"crypto/sha256"
	"fmt"

	"gavel/raftfsm/draw"
)

// The operator acme has four workers, and two others have one each. All three have the same chance of the first seat.
func Example_uniformDraw() {
	candidates := []draw.Candidate{
		{Domain: "acme", Worker: [32]byte{1}},
		{Domain: "acme", Worker: [32]byte{2}},
		{Domain: "acme", Worker: [32]byte{3}},
		{Domain: "acme", Worker: [32]byte{4}},
		{Domain: "bolt", Worker: [32]byte{5}},
		{Domain: "cogs", Worker: [32]byte{6}},
	}
	seedOf := func(build int) [32]byte { return sha256.Sum256(fmt.Appendf(nil, "signature %d", build)) }
	for i, c := range draw.Domains(seedOf(0), candidates) {
		fmt.Printf("name %d of one draw: worker %d of %s\n", i+1, c.Worker[0], c.Domain)
	}

	const draws = 30_000
	first := map[string]int{}
	for build := range draws {
		first[draw.Domains(seedOf(build), candidates)[0].Domain]++
	}
	fmt.Printf("first seats in %d draws: acme %d, bolt %d, cogs %d\n", draws, first["acme"], first["bolt"], first["cogs"])
	// Output:
	// name 1 of one draw: worker 3 of acme
	// name 2 of one draw: worker 5 of bolt
	// name 3 of one draw: worker 6 of cogs
	// first seats in 30000 draws: acme 9870, bolt 9974, cogs 10156
}
