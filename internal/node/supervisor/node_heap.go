//go:build linux

package supervisor

import (
	"runtime"

	"golang.org/x/sys/unix"

	"gavel/sandbox/timerslack"
)

// heapRoom is the size of a node's heap ballast. The node can allocate that much between garbage collections, however
// little memory it uses.
const heapRoom = 24 << 20

// withBallast calls run while it keeps a large unused block of memory alive. The block uses no physical memory, but the
// garbage collector counts it and so runs less often. Nodes use only a few megabytes, and would otherwise spend a tenth
// of their time in garbage collection.
func withBallast(run func() error) error {
	block := make([]byte, heapRoom)
	defer runtime.KeepAlive(block)
	askForLargePages()
	_ = timerslack.All(timerslack.Node) // only root may; gavel up starts nodes so
	return run()
}

// askForLargePages asks the kernel to back the next part of the heap with 2 MiB pages, for systems that do so only on
// request. With small pages, page faults would take a third of the time of a build with many files.
func askForLargePages() {
	_ = unix.Madvise(make([]byte, 2*heapRoom), unix.MADV_HUGEPAGE) // the kernel may have none
	runtime.GC()                                                   // frees the block, whose addresses keep the advice
}
