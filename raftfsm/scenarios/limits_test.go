package scenarios

import (
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// These limits and times are part of the rules, which every replica and every later release must apply alike. They
// repeat private constants of raftfsm.
const (
	snapshotVersion = 7

	maxKeyEvents       = 32
	maxRequestsEach    = 4096
	maxOrdersEach      = 256
	maxRecent          = 8
	maxOpenPayoutsEach = 4
	maxListedPayouts   = 8
	maxCeilingRate     = escrow.Credits(1) << 36
	evidenceBuilds     = 32
	backlogEach        = 256

	maxElapsedMillis    = 60_000
	maxValidAheadMillis = 3_600_000
	jobGraceMillis      = 15 * 60_000
	marketNewsMillis    = 10_000
	stageMillis         = 30_000
	justifyMillis       = 30_000
	lostMillis          = 60_000
	firstWorkersMillis  = 30_000
	backlogMillis       = 5 * 60_000
	answerMillis        = 60_000
	closedAnswerMillis  = 1000
	startMillis         = 60_000
	closeMillis         = 10_000
	defaultWaitMillis   = build.DefaultWaitMillis
	sickWaitMillis      = 60_000
)
