package repocheck

import (
	"go/constant"
	"go/types"
	"strings"
	"testing"
)

// leastRate is how many actions a second every constant must allow, for the farm and for one account.
const leastRate = 2000

// What the rates assume, in seconds and bytes. docs/reference/PERFORMANCE.md has the same.
const (
	entryTakes  = 0.005 // from proposing an entry to applying it; a command first waits for the entry before its own
	storeTakes  = 0.002 // a read of the store, or a write with its sync
	beaconTakes = 0.025 // a signature of the group, until it is applied
	buildTakes  = 5.0   // from the submit to the certificate

	commandsEach = 20 // of a build
	commandBytes = 1000
	rowsEach     = 20 // of a shift

	workers    = 500
	listsBytes = 2 * workers * (4 + 20 + 32) // a build's two lists of workers, with names of 20 bytes
	buildBytes = 4000                        // the rest of its record
)

// constants returns a function that finds a constant such as raftfsm.MaxLive, also a private one. Durations are in seconds.
func constants(t *testing.T) func(name string) float64 {
	p, err := typed()
	if err != nil {
		t.Fatal(err)
	}
	return func(name string) float64 {
		dir, identifier, _ := strings.Cut(name, ".")
		var c *types.Const
		if u := p.units["gavel/"+dir]; u != nil {
			c, _ = u.types.Scope().Lookup(identifier).(*types.Const)
		}
		if c == nil {
			t.Errorf("the constant %s is gone: compute the rate from the bound that has taken its place", name)
			return 1
		}
		v, _ := constant.Float64Val(c.Val())
		if c.Type().String() == "time.Duration" {
			return v / 1e9
		}
		return v
	}
}

// A bound on what is there at once caps a rate: the bound, divided by the time for which each stays. This test only
// computes the rates from the constants, and prints them with -v. TestNoConstantCapsTheFarm of raftfsm/scenarios submits at leastRate.
func TestComputedRatesOfTheBounds(t *testing.T) {
	c := constants(t)
	const (
		command = 2 * entryTakes
		submit  = 2*storeTakes + command // its blobs are stored and checked first
	)
	validity := max(c("api.commandValidity"), c("coordinator/reapiserver.commandValidity"))
	for _, r := range []struct {
		what    string
		rate    float64
		ofBuild bool // a shift counts once
	}{
		{"farm: remembered requests", c("raftfsm.maxRemembered") / validity, true},
		{"farm: builds under way, beside a full backlog", (c("raftfsm.MaxUnderWay") - c("raftfsm.backlogBuilds")) / buildTakes, true},
		{"farm: accounts of escrow", (c("raftfsm/escrow.MaxAccounts") - c("raftfsm.MaxAccounts")) / buildTakes, true},
		{"farm: transfers, 64 a build", c("raftfsm/escrow.MaxTransfers") / 64 / buildTakes, true},
		{"farm: builds of a certificate", c("raftfsm/build.MaxCertified") / beaconTakes, true},
		{"farm: commands of an entry", min(c("raftfsm/build.MaxBatch"), c("coordinator/service.maxForwarded")) / commandsEach / entryTakes, true},
		{"farm: bytes of an entry", c("coordinator/consensus.maxEntryBytes") / commandBytes / commandsEach / entryTakes, true},
		{"farm: commands that wait", min(c("coordinator/consensus.maxQueuedCalls"), c("coordinator/service.maxPendingAll")) / commandsEach / command, true},
		{"farm: streams, beside those of a full pool", (c("coordinator/service.maxStreamsAll") - 2*c("raftfsm/build.MaxWorkers")) / buildTakes, true},
		{"farm: submissions that are checked", c("coordinator/service.submissions") / storeTakes, true},
		{"farm: partial signatures that come early, 3 a build", c("coordinator/farmtasks.maxEarly") / 3 / beaconTakes, true},
		{"farm: settled builds between two looks of the archive", c("raftfsm.MaxSettled") / c("coordinator/farmtasks.archivePause"), true},
		{"farm: builds of one write of the archive", c("coordinator/farmtasks.archiveBatch") / storeTakes, true},
		{"farm: evidence between two writes", c("coordinator/logpublisher.maxQueuedBytes") / (listsBytes + buildBytes + commandsEach*commandBytes) / (c("coordinator/logpublisher.outboxPause") + storeTakes), true},
		{"farm: builds of an append to the log, with 5 syncs", c("coordinator/logpublisher.maxBatchItems") / (5 * storeTakes), true},
		{"farm: bytes of an append to the log", c("coordinator/logpublisher.maxBatchFileBytes") / (listsBytes + buildBytes) / (5 * storeTakes), true},
		{"farm: calls of the action cache, a read and a write an action", c("coordinator/actioncache.maxCalls") / (4 * storeTakes), false},
		{"account: remembered requests", c("raftfsm.maxShared") / validity, true},
		{"account: calls at a coordinator", c("coordinator/service.maxPending") / submit, true},
		{"account: submissions of a front end", c("internal/reapi/pipeline.callsAtOnce") / submit, true},
		{"account: actions that wait at a front end", c("internal/reapi/batch.maxWaiting") / buildTakes, false},
		{"account: actions that are translated", c("internal/reapi/pipeline.translationsAtOnce") / (3 * storeTakes), false},
		{"account: actions and results that are renamed for BLAKE3", c("internal/reapi/frontend.renamesAtOnce") / (4 * storeTakes), false},
		{"account: calls on one connection", c("internal/reapi/frontend.maxStreamsPerConnection") / buildTakes, false},
		{"account: notes for the window", c("internal/reapi/frontend.maxWaitingNotes") / c("internal/bazel/buildevents.NotesPause"), false},
	} {
		inShifts := r.rate
		if r.ofBuild {
			inShifts *= min(rowsEach, c("api/action.MaxRows"))
		}
		t.Logf("%7.0f alone, %8.0f in shifts: %s", r.rate, inShifts, r.what)
		if r.rate < leastRate {
			t.Errorf("%s: %.0f actions a second, want %d", r.what, r.rate, leastRate)
		}
	}
}

// Higher bounds must not let the farm state grow until no coordinator can restore it.
func TestFullFarmStateFitsIntoASnapshot(t *testing.T) {
	c := constants(t)
	const requestBytes = 112
	full := c("raftfsm.maxRemembered")*requestBytes + c("raftfsm.MaxUnderWay")*(listsBytes+buildBytes) + c("raftfsm.MaxSettled")*buildBytes
	if maximum := c("raftfsm.maxSnapshotBytes") / 2; full > maximum {
		t.Errorf("with %d workers the requests and builds may take %.0f MB, want at most %.0f", workers, full/1e6, maximum/1e6)
	}
}
