// Package build holds the life of a build: its terms, its record, every transition from
// Queued to Settled, the verdict and the payments. It is pure: farm time, the ledger
// and the workers come in as arguments, and no result depends on a clock, on
// randomness, on the order of a map or on floating-point numbers. It keeps three
// invariants. Every state is left by a deadline or by something that a coordinator must
// do. A build settles exactly once. The escrow of a settled build is zero.
//
// docs/spec/PROTOCOL.md describes in prose what this package does. The table of transitions
// is in lifecycle.go, the verdict in verdict.go and the payments in settle.go.
package build
