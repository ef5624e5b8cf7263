package build_test

import "fmt"

// The builder ann is paid for her time if her result is right. For a forged one she loses her stake, which pays the dispute.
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
	//   requester pays escrow        2.4112  escrow
	//   escrow    pays auctioneer      0.01  auctioneer
	//   escrow    pays cid           0.2404  validator
	//   escrow    pays bob           0.2404  validator
	//   escrow    pays ann          0.16828  price
	//   escrow    pays requester    1.75212  refund
	// ann's output is "forged"
	//   requester pays escrow        2.4112  escrow
	//   ann       pays cid           0.2404  recheck
	//   ann       pays bob           0.2404  recheck
	//   ann       pays eve           0.2404  panel
	//   ann       pays dee           0.2404  panel
	//   ann       pays fay           0.2404  panel
	//   ann       pays treasury      0.4012  slash
	//   escrow    pays auctioneer      0.01  auctioneer
	//   escrow    pays cid           0.2404  validator
	//   escrow    pays bob           0.2404  validator
	//   escrow    pays treasury     0.16828  price
	//   escrow    pays requester    1.75212  refund
}
