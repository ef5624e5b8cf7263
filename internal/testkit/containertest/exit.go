package containertest

import (
	"fmt"
	"os"
)

// Exit ends a test's program that has played a worker.
func Exit(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, "playing a worker:", err)
		os.Exit(1)
	}
	os.Exit(0)
}
