//go:build linux

package operate

import (
	"runtime"

	"golang.org/x/sys/unix"

	"gavel/sandbox/slack"
)

// heapRoom is how much a node allocates before its memory is collected, however little it uses.
const heapRoom = 24 << 20

// withRoom calls run with a large block that is never written to. It takes no memory of the
// machine, but the collector counts it. Nodes use some megabytes and would otherwise spend a tenth
// of their time on collecting them again and again.
func withRoom(run func() error) error {
	block := make([]byte, heapRoom)
	defer runtime.KeepAlive(block)
	askForLargePages()
	_ = slack.All(slack.Node) // only root may; gavel up starts nodes so
	return run()
}

// askForLargePages has the kernel give the next part of the heap pages of 2 MiB, where it does so only on request.
// A fault for each small page would take a third of the time of a build with many files.
func askForLargePages() {
	_ = unix.Madvise(make([]byte, 2*heapRoom), unix.MADV_HUGEPAGE) // the kernel may have none
	runtime.GC()                                                   // frees the block, whose addresses keep the advice
}
