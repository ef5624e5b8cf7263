package transcript

import (
	"errors"
	"fmt"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// ErrUnusable is wrapped by every error of Judge. Either the input is no transcript that this program can read, or no group key was given.
var ErrUnusable = errors.New("not a usable transcript")

// Trust holds the keys and facts that the reader trusts independently of the farm.
type Trust struct {
	// GroupKeys are the beacon's trusted group keys (compressed points of G2), oldest first. At least one is required. There are several if the
	// coordinators have changed their key.
	GroupKeys [][96]byte
	// Cluster is the cluster's id; zero if unknown.
	Cluster [32]byte
	// Founding holds the trusted data from the farm's genesis. It is nil if the genesis is not available.
	Founding *Founding
	// Keys maps an account's id to the keys (PKIX DER) that replaced its first key, according to the log. It is nil if the
	// log's key changes are not available.
	Keys map[[32]byte][][]byte
	// Challenged looks up a challenged build's transcript by digest, and returns its header. It is nil if no other transcripts are available.
	Challenged func(transcript [32]byte) (build.Claim, bool)
	// Defer makes Judge return the group's signatures unverified, in Report.Signatures. The caller must verify them, and can
	// do so for many builds in one batch.
	Defer bool
}

// Founding holds the parts of a farm's genesis that a build depends on.
type Founding struct {
	Simulated    bool
	Params       build.Params
	Coordinators []build.Coordinator // sorted by id
	// Pools are the pools of the genesis, without those that were made later.
	Pools []build.Pool
	// Rosters are the rosters after the genesis. The caller must have verified the chain of roster changes.
	Rosters build.Rosters
}

// judge is the state of one call of Judge. It never changes the record.
type judge struct {
	t      *build.Transcript
	b      *build.Build
	trust  Trust
	report *Report

	treasury, escrow [32]byte
	house            bool           // the pool is private, so no money moves
	bidFee           escrow.Credits // the pool's flat validator fee, from which fines for bids follow even if runs are paid by time
	eligible         map[[32]byte]string
	operators        map[[32]byte]string // each participant's operator
	kinds            map[[32]byte]string // each eligible worker's kind, if it has one
	classes          map[[32]byte]string // each eligible worker's class, if the build has no image
	proofs           map[string]build.DrawProof
	attempts         attemptsByRole
	awards           []award
	ending           ending
}

// Judge recomputes a build from the canonical bytes of its transcript. digest is the transcript's expected digest, and cert
// is the group's certificate. A report without violations means that the record follows the rules that Report.Proven lists.
// An error wraps ErrUnusable.
func Judge(raw []byte, digest [32]byte, cert build.Certificate, trust Trust) (*Report, error) {
	if len(raw) > build.MaxTranscriptBytes {
		return nil, fmt.Errorf("judging a transcript: %w: it has %d bytes, but the limit is %d", ErrUnusable, len(raw), build.MaxTranscriptBytes)
	}
	if len(trust.GroupKeys) == 0 {
		return nil, fmt.Errorf("judging a transcript: %w: no trusted group key was given; give the cluster's group key", ErrUnusable)
	}
	if len(raw) > 0 && raw[0] > build.TranscriptVersion {
		return nil, fmt.Errorf("judging a transcript: %w: it has version %d, which this gavel does not know yet: upgrade gavel", ErrUnusable, raw[0])
	}
	t := new(build.Transcript)
	if err := wire.Decode(raw, t); err != nil {
		return nil, fmt.Errorf("judging a transcript: %w: %w", ErrUnusable, err)
	}
	if err := build.CheckRules(t.Build.Rules); err != nil {
		return nil, fmt.Errorf("judging a transcript: %w: its build ran under %w", ErrUnusable, err)
	}
	j := &judge{t: t, b: &t.Build, trust: trust, report: &Report{Transcript: t}, house: t.Pool.Lane == build.LaneHouse}
	j.treasury = wire.NewHasher("treasury").Fixed(t.Cluster).Sum()
	j.escrow = wire.NewHasher("escrow").Fixed(t.Build.ID).Sum()
	j.checkIdentity(raw, digest, cert)
	j.checkAgainstGenesis()
	j.checkParties()
	j.checkBounds()
	j.ownParams()
	if j.b.Stranded() {
		j.checkStranded()
	} else {
		j.checkLifecycle()
	}
	j.verifySignatures()
	j.facts()
	j.noteLimits()
	return j.report, nil
}

// checkLifecycle checks the whole life of a build or a challenge, from submission to settlement.
func (j *judge) checkLifecycle() {
	j.readKinds()
	j.readClasses()
	if j.b.Contest != nil {
		j.checkChallenge()
	} else {
		j.checkBuild()
	}
	j.checkOdds()
	j.checkUnstaked()
	j.checkCeiling()
	j.checkKeptBack()
	j.checkSuspended()
	j.checkSettled()
	j.checkLackedBytes()
	j.checkTransfers()
	j.checkTimes()
}

// checkBuild checks an ordinary build, from its submission to its verdict.
func (j *judge) checkBuild() {
	j.checkTerms()
	j.checkEligible()
	j.collectDraws()
	j.sortAttempts()
	j.checkAllocation()
	j.checkValidation()
	if j.ending.confirmed == nil {
		j.noMore(j.attempts.kin, "a second panel is seated only after a first panel has judged a result")
	}
	j.ending.kindFee = j.kindFee()
}

// has reports whether a rule of the farm was in force when the build was submitted.
func (j *judge) has(rule build.Rule) bool { return j.b.Rules.Has(rule) }

// priced reports whether the rule was in force and the pool has prices. It is always false in a private pool.
func (j *judge) priced(rule build.Rule) bool { return j.has(rule) && !j.house }
