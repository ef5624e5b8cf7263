package auction_test

import (
	"fmt"

	"gavel/raftfsm/auction"
	"gavel/raftfsm/escrow"
)

// Three workers bid for a build that is worth 10 credits. The cheapest wins, and is paid the second-lowest bid.
func Example_secondPrice() {
	const reserve = 10 * escrow.One
	bids := []auction.Bid{
		{Worker: [32]byte{1}, Domain: "bob", Price: 6 * escrow.One},
		{Worker: [32]byte{2}, Domain: "ann", Price: 3 * escrow.One},
		{Worker: [32]byte{3}, Domain: "cid", Price: 8 * escrow.One},
	}
	outcome, err := auction.Clear(bids, auction.Constant(reserve), []byte("breaks ties"))
	if err != nil {
		panic(err)
	}
	for _, bid := range outcome.Ranking {
		fmt.Printf("%s bids %v and scores %v\n", bid.Domain, bid.Price, bid.Score)
	}
	winner, _ := outcome.Winner()
	fmt.Printf("%s wins, and the reference is %v\n", winner.Domain, outcome.Reference)

	price, err := auction.Payment(reserve, outcome.Reference, reserve)
	if err != nil {
		panic(err)
	}
	fmt.Printf("%s is paid %v - %v = %v\n", winner.Domain, reserve, outcome.Reference, price)
	// Output:
	// ann bids 3 and scores 7
	// bob bids 6 and scores 4
	// cid bids 8 and scores 2
	// ann wins, and the reference is 4
	// ann is paid 10 - 4 = 6
}
