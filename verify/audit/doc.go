// Package audit replays a farm's whole transparency log and reports every violation of the farm's rules, by leaf and field.
// An audit runs the state machine over every entry, derives every leaf, keeps a second, simple ledger, checks the beacon's
// signatures in batches, and checks every file that accompanies the log. It reads only the log and never queries the farm's
// state. It writes only its own resume state and, for an export, a copy of the log. One change to the log causes only a few
// violations in the report. The report also lists the points that could not be checked. A resumed audit gives the same
// report as a single run, on any number of processors.
package audit
