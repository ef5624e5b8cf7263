// Package selfcheck decides whether a coordinator can serve clients, whether it can lead, and whether it has the same
// state as the others. It regularly exchanges a health message, the pulse, with each peer. It never waits for a disk or
// for the farm state.
//
// A fault alone changes only what the node reports. The node refuses clients or hands over leadership only if another
// node can do better. So a farm that is slow everywhere, or has one coordinator, continues unchanged. The node
// considers its own state wrong only if a majority of the voters agree on a different state.
package selfcheck
