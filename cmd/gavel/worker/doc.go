// Package worker has gavel worker, which runs a worker, makes this machine one, and manages a farm's workers. A
// worker's key is made on its machine and never leaves it.
//
// The files:
//
//	worker.go           gavel worker, which runs a worker
//	join.go             gavel worker join
//	join_sandbox.go     the check that this machine can run builds
//	join_unattended.go  a worker joins at its first start, without a person
//	join_waiting.go     such a worker waits until a coordinator answers
//	list.go             gavel worker list, drain and remove
//	slashes.go          the workers that have lost stake
//	manage.go           a worker is drained or removed with the admin's key
//	removed.go          the mark with which a removed worker stays removed
//	kind.go             gavel worker kind
//	rate.go             gavel worker rate
//	reinstate.go        gavel worker reinstate
//	stake.go            gavel worker stake and unstake
//	other.go            gavel worker on macOS and Windows
package worker
