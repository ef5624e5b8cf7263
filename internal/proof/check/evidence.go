package check

import (
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"

	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/dossier"
)

// checkBuilds checks the evidence of all builds in parallel. A build without a summary is skipped if all its steps are refuted, because
// such steps explain no input. After maxBriefFailures failed builds, the rest may be skipped too. A skipped build's entry is nil.
func checkBuilds(farm *dossier.Farm, builds []lineage.Build) []*dossier.Build {
	out := make([]*dossier.Build, len(builds))
	var next, failed atomic.Int64
	var running sync.WaitGroup
	for range min(runtime.GOMAXPROCS(0), len(builds)) {
		running.Go(func() {
			for failed.Load() < maxBriefFailures {
				i := next.Add(1) - 1
				if i >= int64(len(builds)) {
					return
				}
				b := &builds[i]
				if len(b.Summary) > 0 || slices.ContainsFunc(b.Actions, func(a lineage.Action) bool { return len(a.Refuted) == 0 }) {
					out[i] = farm.Check(b.ID, &dossier.Files{Summary: b.Summary, Transcript: b.Transcript, Manifest: b.Manifest, Provenances: b.Provenances})
					failed.Add(int64(min(1, len(out[i].Report.Failures))))
				}
			}
		})
	}
	running.Wait()
	return out
}

// binder checks the steps of one verified build against the build's transcript.
type binder struct {
	graph  *graph
	build  *dossier.Build
	whole  *lineage.WholeShift // caches the shift's list of actions, which is needed if the transcript has no row digests
	unread error               // why that list cannot be read
}

// bind checks against the build's transcript that the step's action produced the step's result. It also records in s how well the result
// was checked, and the step's fault if there is one.
func (b *binder) bind(s *step) error {
	if len(s.action.Refuted) > 0 {
		return b.markRefuted(s)
	}
	t := b.build.Transcript
	if err := b.ran(s, &t.Build); err != nil {
		return err
	}
	for i := range t.Build.Attempts {
		if a := &t.Build.Attempts[i]; t.Build.Has(a) { // the first match is the builder, unless the builder was outvoted
			s.worker = nameOf(t, a.Worker)
			break
		}
	}
	s.dissenters = dissenters(t, s.Row)
	if p, ok := t.Party(t.Build.Requester); ok {
		s.account.Name = p.Name
	}
	s.account.ID = t.Build.Requester
	var err error
	s.assurance, s.evidence, err = b.build.Standing(s.Row)
	switch m := s.result; {
	case m.Status != build.StatusExited || m.ExitCode != 0:
		s.assurance.Failed, s.fault = true, fmt.Sprintf("its command failed: %v %d", m.Status, m.ExitCode+m.Signal)
	case err != nil:
		s.fault = err.Error()
	}
	return nil
}

// dissenters names the workers whose result differs from the delivered result.
func dissenters(t *build.Transcript, row int) (names []string) {
	for i := range t.Build.Attempts {
		a := &t.Build.Attempts[i]
		if name := nameOf(t, a.Worker); a.State == build.AttemptOpened && !gotDeliveredResult(&t.Build, a, row) && !slices.Contains(names, name) {
			names = append(names, name)
		}
	}
	return names
}

// gotDeliveredResult reports whether the worker's run a got the result that was delivered. In a build with many
// actions, it is enough that the action with the index `row` matches.
func gotDeliveredResult(b *build.Build, a *build.Attempt, row int) bool {
	rows := b.DeliveredRows()
	return b.Has(a) || row != lineage.Alone && row < min(len(rows), len(a.Opening.Rows)) && a.Opening.Rows[row] == rows[row]
}

func (b *binder) ran(s *step, record *build.Build) error {
	var own bool
	switch rows := record.DeliveredRows(); {
	case s.Row == lineage.Alone:
		own = record.Terms.ActionDigest == s.action.Digest
	case len(rows) > 0:
		own = s.Row < len(rows) && rows[s.Row] == build.RowDigest(s.action.Digest, sha256.Sum256(s.result.Bytes()))
	default:
		if err := b.readWhole(record); err != nil {
			return err
		}
		own = s.Row < len(b.whole.Actions) && b.whole.Actions[s.Row] == s.action.Digest
	}
	if !own {
		return fmt.Errorf("its result does not belong to the action %x", s.action.Digest)
	}
	return nil
}

func (b *binder) readWhole(record *build.Build) (err error) {
	if err := cmp.Or(b.unread, b.graph.work.err); err != nil || b.whole != nil {
		return err
	}
	if b.whole, err = b.graph.blobs.WholeShift(record.Terms.ActionDigest); err == nil {
		return b.graph.use(b.whole.Blobs...)
	}
	if missing := new(lineage.MissingError); errors.As(err, &missing) {
		err = fmt.Errorf("its shift is too old: under version %d of the farm's rules, a proof needs the shift's list of actions, and this proof lacks it. Build the file again", record.Rules)
	}
	b.unread = cmp.Or(b.graph.work.chargeFailedParse(), err)
	return b.unread
}

// markRefuted marks a refuted step as faulty. It names the worker that produced the result, if a commitment or a signature proves who it was.
func (b *binder) markRefuted(s *step) error {
	s.fault = "the farm refuted this result, and the proof does not show which worker produced it"
	if b.build == nil {
		return nil
	}
	t, manifest := b.build.Transcript, sha256.Sum256(s.action.Refuted)
	record, digest := &t.Build, build.RowDigest(s.action.Digest, manifest)
	gave := func(a build.Attempt) bool {
		if s.Row == lineage.Alone {
			return a.State == build.AttemptOpened && record.Terms.ActionDigest == s.action.Digest && a.Opening.Summary.Content == manifest
		}
		return a.State == build.AttemptOpened && s.Row < len(a.Opening.Rows) && a.Opening.Rows[s.Row] == digest
	}
	if i := int(record.Uploader); i < len(record.Attempts) && gave(record.Attempts[i]) {
		return errors.New("the proof marks its result as refuted, but the farm delivered that result")
	}
	if i := slices.IndexFunc(record.Attempts, gave); i >= 0 {
		s.worker, s.fault = nameOf(t, record.Attempts[i].Worker), "the worker committed to this result, and the farm refuted it"
		return nil
	}
	answer := build.RefuteAnswer{Worker: record.Terms.Builder, Action: s.action.Digest, Signed: manifest}
	if p, ok := t.Party(answer.Worker); ok && wire.VerifySignature(p.Key, answer.AnswerBytes(t.Cluster), s.action.Answer) == nil {
		s.worker, s.fault = p.Name, "the worker signed this result as its direct answer, and the farm refuted it"
	}
	return nil
}

func nameOf(t *build.Transcript, worker build.ID) string {
	if p, ok := t.Party(worker); ok {
		return p.Name
	}
	return ""
}
