// Package vitals decides whether a coordinator can serve clients, can lead, and has the same state as
// the others. It exchanges a pulse with each peer, and never waits for a disk or for the farm state.
//
// A fault alone changes only what the node reports. The node turns clients away or hands the lead over
// only if another can do better, so a farm that is slow everywhere, or has one coordinator, goes on
// as it is. It calls its own state wrong only if a majority of the voters agree on another.
package vitals
