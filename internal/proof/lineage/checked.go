package lineage

import (
	"gavel/internal/assurance"
	"gavel/raftfsm/build"
)

// Checked contains the verified facts about one step, taken from the evidence of its build.
type Checked struct {
	Assurance assurance.Assurance
	Result    *build.Manifest // the delivered one
	Verdict   string          // of the whole build
	Once      bool            // the requester asked for no rebuild
	// Runs lists every result that a worker revealed, including rechecks. It omits slashed workers and copied results.
	Runs []Run
	// Outvoted names the workers whose result other workers have overruled.
	Outvoted []string
}

// Run is the result that one worker got for a step.
type Run struct {
	Worker  build.ID
	Voucher assurance.Voucher
	First   bool // the run is the builder's or a validator's first one
	Digest  Sum  // build.RowDigest of the step's action and the result, also for a step that is no row of a shift
}
