package build_test

import (
	"fmt"
	"strings"

	"gavel/raftfsm/build"
)

// The builder ann sends the right result in one build, and a forged one in another.
func Example_comparisonOfDigests() {
	for _, annsOutput := range []string{"hello", "forged"} {
		f := exampleBuild(annsOutput)
		fmt.Printf("ann's output is %q\n", annsOutput)
		for _, round := range []build.Round{build.RoundFirst, build.RoundRecheck, build.RoundPanel} {
			var results []string
			for _, a := range f.build.Round(round) {
				digest := a.Result()
				results = append(results, fmt.Sprintf("%s %x", f.names[a.Worker], digest[:2]))
			}
			if len(results) > 0 {
				fmt.Printf("  %v: %s\n", round, strings.Join(results, ", "))
			}
		}
		fmt.Printf("  verdict: %v, %x is delivered; ann is slashed: %t\n", f.build.Verdict, f.build.Delivered[:2], f.build.Attempts[0].Slashed)
	}
	// Output:
	// ann's output is "hello"
	//   first: ann 0641, cid 0641, bob 0641
	//   verdict: agreed, 0641 is delivered; ann is slashed: false
	// ann's output is "forged"
	//   first: ann cda4, cid 0641, bob 0641
	//   recheck: ann cda4, cid 0641, bob 0641
	//   panel: eve 0641, dee 0641, fay 0641
	//   verdict: judged, 0641 is delivered; ann is slashed: true
}
