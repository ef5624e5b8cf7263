package dossier

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"
	"time"

	"gavel/internal/assurance"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
	"gavel/verify/logleaves"
	"gavel/verify/policy"
)

// Farm checks many builds of one farm against one status list. It is safe for concurrent use.
type Farm struct {
	// Status is the verified status list. SignedAt is when a majority of coordinators had signed it, or zero if too few signatures are dated.
	Status   *logleaves.Status
	SignedAt time.Time
	// Recovery is the latest disaster recovery in the status list, or nil. The user has accepted it in Trust.Recoveries.
	Recovery *build.Roster

	opened      inquiry
	replaced    *Farm             // the list that came with the evidence, if this one has taken its place
	others      []logleaves.Event // the events of Status, except withdrawals
	withdrawals map[ID][]logleaves.Event
}

// OpenFarm verifies a status list, and returns a Farm that checks builds against it. t.Genesis must be set.
func OpenFarm(t *Trust, status []byte) (*Farm, error) {
	if t.Genesis == nil || len(status) == 0 {
		return nil, fmt.Errorf("%w: the farm's genesis or its status list is missing", ErrUnusable)
	}
	if err := t.usable(); err != nil {
		return nil, err
	}
	q := inquiry{files: &Files{Status: status}, trust: t, report: &Report{}, whole: true}
	q.openStatus()
	if !q.report.Verified() {
		return nil, errors.New(q.report.Failures[0])
	}
	return farmOf(q), nil
}

// farmOf returns the Farm for the status list that q has verified.
func farmOf(q inquiry) *Farm {
	f := &Farm{Status: q.status, Recovery: q.members.Rosters().LastRecovery(), opened: q, withdrawals: map[ID][]logleaves.Event{}}
	if unix, dated := q.statusTime(); dated {
		f.SignedAt = time.Unix(unix, 0).UTC()
	}
	for _, e := range q.status.Events {
		if leaf, err := logleaves.Read(e.Entry); err == nil && leaf.Withdrawal != nil {
			id := ID(leaf.Withdrawal.Build)
			f.withdrawals[id] = append(f.withdrawals[id], e)
		} else {
			f.others = append(f.others, e)
		}
	}
	return f
}

// Build is a build whose evidence was checked.
type Build struct {
	// Report says only whether the evidence is genuine. If it has no failures, the summary is in the log and matches the transcript
	// and the manifest. The result may still be withdrawn, FAILED or unconfirmed, so call Standing too.
	Report     *Report
	Transcript *build.Transcript // nil if Report has failures

	summary                 *attest.Summary
	assurance               assurance.Assurance // how well the whole build was checked, not a single row
	shortcoming, withdrawal string
	counter                 counter
}

// Check checks the evidence of a build. Summary, Transcript and Manifest must be set in files. An invalid entry in
// files.Provenances is a failure.
func (f *Farm) Check(id ID, files *Files) *Build {
	b := f.checkBuild(id, files)
	f.explainLoss(b.Report, func(former *Farm) *Report { return former.checkBuild(id, files).Report })
	return b
}

func (f *Farm) checkBuild(id ID, files *Files) *Build {
	q, own, status := f.opened, *files, *f.Status
	status.Events = slices.Concat(f.others, f.withdrawals[id])
	q.files, q.status, q.report, q.manifest = &own, &status, &Report{}, new(build.Manifest)
	b := &Build{Report: q.report, counter: q.counter()}
	if len(files.Summary) == 0 || len(files.Transcript) == 0 {
		q.report.Fail("the build's summary or transcript is missing")
		return b
	}
	own.Bundle = files.Summary
	if err := q.openBundle(); err != nil {
		q.report.Fail("the summary: %v", err)
	} else if q.bundle != nil && (q.bundle.Summary == nil || q.bundle.Summary.Build != id) {
		q.report.Fail("the bundle is not the summary of this build")
	} else if q.bundle != nil {
		q.openNamed()
	}
	if !q.report.Verified() {
		return b
	}
	q.openSummary()
	q.summaryAt = q.inLog("the summary", q.summary)
	q.bundleAt, q.report.Log = q.summaryAt, q.summaryAt
	q.checkTranscript()
	q.statements()
	q.checkStatusList()
	q.countMachines()
	switch {
	case !q.report.Verified():
	case q.summaryAt == nil:
		q.report.Fail("the summary has no entry in the log")
	case q.accepted < len(files.Provenances):
		q.report.Fail("a provenance was changed, or comes from a worker that did not produce the build's result")
	default:
		q.report.evidence = q.evidence()
		b.Transcript, b.summary, b.withdrawal = q.record.Transcript, q.summary.Summary, q.withdrawal
		b.assurance, b.shortcoming = b.Transcript.Build.Assurance(), b.summary.Shortcoming()
		b.assurance.Confirmations = b.summary.Reproduced() // use the summary's count, which is of independent parties, not of workers
		b.assurance.Draw = q.record.Facts.Draw
		b.assurance.Count = b.counter.count(b.Transcript, wholeBuild)
	}
	return b
}

// openNamed checks the transcript and the manifest against their digests in the signed summary, and only then decodes the manifest.
func (q *inquiry) openNamed() {
	switch s := q.bundle.Summary; {
	case len(q.files.Transcript) > build.MaxTranscriptBytes || build.TranscriptDigest(q.files.Transcript) != s.Transcript:
		q.report.Fail("the transcript is not the one that the summary names")
	case sha256.Sum256(q.files.Manifest) != s.Manifest || wire.Decode(q.files.Manifest, q.manifest) != nil:
		q.report.Fail("the manifest is missing, or is not the one that the summary names")
	default:
		q.files.Artifact = attest.SubjectsOf(q.manifest)[0].SHA256
	}
}

// Standing returns how well one action of the build was checked. row is the action's index in a build with many
// actions, or -1 for the whole build. The action's exit status is ignored. The returned Evidence is for a policy check,
// and has no source commit and no packages.
//
// Standing returns an error if the result was withdrawn. It also returns one if the farm's summary says FAILED, unless
// the validators reproduced this particular action.
func (b *Build) Standing(row int) (assurance.Assurance, policy.Evidence, error) {
	record, e := &b.Transcript.Build, b.Report.evidence
	a, byRow := b.assurance, false
	if a.Verdict == assurance.NotReproducible && len(b.summary.Expected) == 0 {
		_, byRow = record.AgreedRow(row)
	}
	if byRow {
		a = record.RowAssurance(row)
		a.Draw = b.assurance.Draw
		a.Count = b.counter.count(b.Transcript, row)
		b.agreeOn(row, &e)
	}
	switch {
	case b.withdrawal != "":
		a.Withdrawn = true
		return a, e, errors.New("the build's result " + b.withdrawal)
	case !byRow && b.shortcoming != "":
		return a, e, errors.New("the farm's summary of the build says FAILED: " + b.shortcoming)
	}
	return a, e, nil
}

// agreeOn makes e describe one action of a build with many actions; row is the action's index. It sets the verdict to
// agreed, and lists the parties that got the delivered result for that action. Standing calls it when that action was
// reproduced, but the whole build was not.
func (b *Build) agreeOn(row int, e *policy.Evidence) {
	record, whole := &b.Transcript.Build, e.Agreed
	digest := record.DeliveredRows()[row]
	e.Verdict, e.Agreed, e.Hosts = build.Agreed.String(), nil, map[policy.Party]string{}
	for i := range record.Attempts {
		a := &record.Attempts[i]
		worker, known := b.Transcript.Party(a.Worker)
		if !known || a.State != build.AttemptOpened || a.Round == build.RoundRecheck || a.LackedBytes || row >= len(a.Opening.Rows) || a.Opening.Rows[row] != digest {
			continue
		}
		party := policy.Party{Domain: a.Domain, Operator: worker.Operator}
		if at := slices.IndexFunc(whole, func(p policy.Party) bool { return p.Domain == a.Domain }); at >= 0 {
			party = whole[at] // reuse the whole build's entry, which has the party's key if its provenance was checked
		}
		e.Agreed, e.Hosts[party] = append(e.Agreed, party), worker.Host.String()
	}
}
