package build_test

import "fmt"

// The builder ann is paid the second price for a right result. For a forged one she loses her stake, which pays the dispute.
func Example_releaseOfEscrow() {
	for _, annsOutput := range []string{"hello", "forged"} {
		f := exampleBuild(annsOutput)
		fmt.Printf("ann's output is %q\n", annsOutput)
		for _, t := range f.build.Transfers {
			fmt.Printf("  %-9s pays %-10s %9v  %s\n", f.names[t.From], f.names[t.To], t.Amount, t.Purpose)
		}
	}
	// Output:
	// ann's output is "hello"
	//   requester pays escrow            25  escrow
	//   escrow    pays auctioneer       0.1  auctioneer
	//   escrow    pays cid                1  validator
	//   escrow    pays bob                1  validator
	//   escrow    pays ann                5  price
	//   escrow    pays requester       17.9  refund
	// ann's output is "forged"
	//   requester pays escrow            25  escrow
	//   ann       pays cid                1  recheck
	//   ann       pays bob                1  recheck
	//   ann       pays eve                1  panel
	//   ann       pays dee                1  panel
	//   ann       pays fay                1  panel
	//   ann       pays treasury    8.333334  slash
	//   escrow    pays auctioneer       0.1  auctioneer
	//   escrow    pays cid                1  validator
	//   escrow    pays bob                1  validator
	//   escrow    pays treasury           5  price
	//   escrow    pays requester       17.9  refund
}
