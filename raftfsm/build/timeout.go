package build

import "cmp"

// This file has RuleWorkerTimeout: the admin changes how long a worker may be silent. Params.LeaseMillis holds until then.

// A worker sends three heartbeats in each timeout, and each must pass through Raft. A build on a lost machine waits for
// the whole timeout.
const (
	leastTimeoutMillis = 2_000
	mostTimeoutMillis  = 600_000
)

// ValidTimeout reports whether an operator may choose this time until a worker counts as silent.
func ValidTimeout(millis int64) bool {
	return millis >= leastTimeoutMillis && millis <= mostTimeoutMillis
}

// Lease returns how long a worker of the build may be silent. A build keeps the time that held at its submission.
func (b *Build) Lease(p *Params) int64 { return cmp.Or(b.LeaseMillis, p.LeaseMillis) }
