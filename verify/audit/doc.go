// Package audit replays a farm's whole transparency log and reports every violation of the farm's rules, by leaf and field.
// An audit runs the state machine over every entry, and derives every leaf again. It recomputes all balances in a simple ledger
// of its own, verifies the beacon's signatures in batches, and checks every file that accompanies the log. It never queries the
// farm's live state. It writes only the state from which a later audit resumes and, for an export, a copy of the log.
// One altered place in the log is reported as a few violations, not as a cascade. The report also lists what could not be checked.
// The report is the same on any number of processors, and whether or not the audit was resumed.
package audit
