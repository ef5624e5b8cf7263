// Package audit replays a farm's whole transparency log and reports where the log differs from
// what the farm's rules produce. From genesis to the last leaf it runs the state machine over
// every entry, derives every leaf, keeps a second, simple ledger, checks the beacon's signatures
// in batches, and checks every file beside the log. It never asks the farm, and it writes nothing
// but its own resume state and, for an export, the copy. It names a change by leaf and field, in
// few deviations. It says what it could not check. An audit that goes on from a saved state ends with
// the same report as one in a single run, on any number of processors.
package audit
