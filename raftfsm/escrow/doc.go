// Package escrow is the farm's double-entry ledger, in micro-credits. It stores accounts, immutable
// transfers and pending transfers (holds). Each pending transfer ends exactly once: it is posted (paid to
// other accounts), voided (cancelled) or paid out through the bank. The ledger never reads a clock and
// never decides on payments. An operation that is refused changes nothing. Three invariants hold after
// every operation. No balance is below zero. Each account's held balance is the sum of its pending
// transfers. The sum of all balances equals the minted credits minus the burned credits.
package escrow
