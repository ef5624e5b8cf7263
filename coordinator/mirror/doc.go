// Package mirror copies a coordinator's stored items to the other coordinators. A shelf is the set of items of one kind.
// The package needs neither Raft nor a leader, because versions only rise and nothing is removed. A write returns when a
// majority has the item. An item is absent only when a majority lacks it. So no call waits for a minority.
package mirror
