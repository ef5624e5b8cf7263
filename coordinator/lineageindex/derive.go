package lineageindex

import (
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"slices"

	"gavel/api/action"
	"gavel/cas"
	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/attest"
)

// recipes holds the decoded actions of a build's steps, and the raw blobs that they were decoded from.
type recipes struct {
	rows    int              // 0 unless the build is a shift
	actions []*action.Action // one for each step; nil if they are no longer in the store
	blobs   map[cas.Digest][]byte
}

// readRecipes reads a build's action, and its rows if it is a shift. If the error is errGone, out holds the parts found.
func readRecipes(ctx context.Context, store cas.Opener, t *build.Terms) (out recipes, err error) {
	out.blobs = map[cas.Digest][]byte{}
	var failed error // the store's error from the last read
	read := func(d cas.Digest) (raw []byte, _ error) {
		if raw, failed = readBlob(ctx, store, d); failed == nil {
			out.blobs[d] = raw
		}
		return raw, failed
	}
	a, err := readAction(read, cas.OfSum(t.ActionDigest, int64(t.ActionBytes)))
	if err == nil {
		if out.rows = a.Rows(); out.rows == 0 {
			out.actions = []*action.Action{a}
		} else {
			out.actions, err = a.ReadRows(read)
		}
	}
	if failed == nil && err != nil {
		return out, fmt.Errorf("%w: %w", errGone, err)
	}
	return out, failed
}

func readAction(read func(cas.Digest) ([]byte, error), d cas.Digest) (*action.Action, error) {
	raw, err := read(d)
	if err != nil {
		return nil, err
	}
	if d, err = action.CommandDigest(raw); err != nil {
		return nil, err
	}
	command, err := read(d)
	if err != nil {
		return nil, err
	}
	return action.Decode(raw, command)
}

// endsOf reads the exit statuses of a shift's rows. It returns nil if all rows succeeded.
func endsOf(ctx context.Context, store cas.Opener, m *build.Manifest) ([]byte, error) {
	if o := attest.EndsToRead(m); o != nil {
		return readBlob(ctx, store, cas.OfSum(o.Digest, int64(o.Size)))
	}
	return nil, nil
}

// stepResults returns the result of each step of a build with the given number of rows.
func stepResults(ctx context.Context, store cas.Opener, m *build.Manifest, rows int) ([]*build.Manifest, error) {
	if rows == 0 {
		return []*build.Manifest{m}, nil
	}
	ends, err := endsOf(ctx, store, m)
	if err != nil {
		return nil, err
	}
	results, err := lineage.Results(m, ends)
	if err != nil || len(results) != rows {
		return nil, fmt.Errorf("the results of its rows are %w", errGone)
	}
	return results, nil
}

func readManifest(ctx context.Context, store cas.Opener, s *build.Summary) (*build.Manifest, error) {
	raw, err := readBlob(ctx, store, manifestOf(s))
	if err != nil {
		return nil, err
	}
	m := new(build.Manifest)
	if err := wire.Decode(raw, m); err != nil {
		return nil, fmt.Errorf("%w: %w", errGone, err)
	}
	return m, nil
}

func manifestOf(s *build.Summary) cas.Digest { return cas.OfSum(s.Content, int64(s.ManifestBytes)) }

// unlessGone returns nil if err is errGone, and otherwise err. The index skips missing blobs.
func unlessGone(err error) error {
	if errors.Is(err, errGone) {
		return nil
	}
	return err
}

// settled is a build that is being indexed.
type settled struct {
	*build.Transcript
	item uint64
	recipes
	upheld []*build.Manifest // the delivered result of each step; nil if there is none
}

// addBuild indexes the steps of a logged build. delivered is the build's manifest from the log, or nil.
func (b *batch) addBuild(ctx context.Context, item uint64, t *build.Transcript, delivered *build.Manifest) (err error) {
	b.put(bucketBuilds, binary.BigEndian.AppendUint64(nil, item), t.Build.ID[:])
	others := otherAnswers(t)
	if t.Build.Contest != nil || delivered == nil && len(others) == 0 { // a challenge's result is never an input of another build
		return nil
	}
	s := &settled{Transcript: t, item: item}
	if s.recipes, err = readRecipes(ctx, b.store, &t.Build.Terms); unlessGone(err) != nil {
		return err
	}
	for d := range s.blobs {
		if err := b.keep(d, dayOf(t.WallMillis)); err != nil {
			return err
		}
	}
	if delivered != nil {
		if s.upheld, err = stepResults(ctx, b.store, delivered, s.rows); unlessGone(err) != nil {
			return err
		}
		o := ownerOf(&t.Build)
		if err != nil && attest.EndsToRead(delivered) != nil { // a recall will report these unreadable rows as not searched
			for row := range s.rows {
				key := keyOf(item, row, 0)
				b.put(bucketGone, wire.Encode(&o), key[:])
			}
		}
	}
	if s.upheld != nil {
		if err := b.keepEnds(s, delivered); err != nil {
			return err
		}
	}
	for i, result := range s.upheld {
		r := s.ran(i, 0, result)
		r.worker = authors(&t.Build, r.Row)
		if r.Row != lineage.Alone && result.Status.ResourceLimit() { // the row hit a resource limit, so it was left out of the shift
			continue
		}
		if err := b.add(ctx, r); err != nil {
			return err
		}
	}
	for _, attempt := range others {
		if err := b.addRefuted(ctx, s, attempt); unlessGone(err) != nil {
			return err
		}
	}
	return nil
}

// keepEnds marks a shift's list of exit statuses as evidence. Earlier releases stored that list as an ordinary output.
func (b *batch) keepEnds(s *settled, m *build.Manifest) error {
	if o := attest.EndsToRead(m); o != nil && s.rows > 0 {
		return b.keep(cas.OfSum(o.Digest, int64(o.Size)), dayOf(s.WallMillis))
	}
	return nil
}

// ran returns the index record for one result of step i of the build, to be passed to batch.add. The argument `variant`
// says whose result it is. It is 0 for the delivered result, and otherwise the index of the worker's attempt plus 1.
func (s *settled) ran(i, variant int, result *build.Manifest) *indexedRun {
	row := i
	if s.rows == 0 {
		row = lineage.Alone
	}
	r := &indexedRun{result: result, run: run{
		key: keyOf(s.item, row, variant), Step: lineage.Step{Build: s.Build.ID, Row: row}, owner: ownerOf(&s.Build),
		WallMillis: s.WallMillis, Assurance: s.Build.AssuranceIn(&s.Params, row),
	}}
	r.Assurance.Failed = result.Status != build.StatusExited || result.ExitCode != 0
	if p, ok := s.Party(s.Build.Requester); ok {
		r.Requester = p.Name
	}
	if s.actions != nil {
		r.action = s.actions[i]
		r.Action = lineage.Digest{SHA256: r.action.Digest.Sum(), SizeBytes: r.action.Digest.Size}
	}
	return r
}

func ownerOf(b *build.Build) owner {
	return owner{Account: b.Requester, Job: b.Job, Isolated: b.Isolated}
}

// authors returns the workers that may have supplied the result that the requester got for one step. There are up to
// three. The first is the worker that uploaded the outputs. The second is the builder, if it had the same result. The
// third is the worker that gave a direct answer (Terms.Builder), if another worker later replaced it as builder.
func authors(b *build.Build, row int) (out []build.ID) {
	if int(b.Uploader) < len(b.Attempts) {
		out = append(out, b.Attempts[b.Uploader].Worker)
	}
	a, rows := b.Builder(), b.DeliveredRows()
	if a != nil && (b.Has(a) || row >= 0 && row < min(len(rows), len(a.Opening.Rows)) && rows[row] == a.Opening.Rows[row]) {
		out = append(out, a.Worker)
	}
	if b.Terms.Builder != (build.ID{}) && (a == nil || a.Worker != b.Terms.Builder) {
		out = append(out, b.Terms.Builder)
	}
	return out
}

// otherAnswers finds results that a client may have received before the verdict, although the build did not deliver
// them in the end. Only a builder in a private pool can give such a result. otherAnswers returns indexes into
// t.Build.Attempts.
func otherAnswers(t *build.Transcript) (attempts []int) {
	for i := range t.Build.Attempts {
		a := &t.Build.Attempts[i]
		if t.Pool.Lane == build.LaneHouse && a.Round == build.RoundFirst && a.Seat == 0 && a.State == build.AttemptOpened && !t.Build.Has(a) {
			attempts = append(attempts, i)
		}
	}
	return attempts
}

// addRefuted indexes an attempt's result as refuted, for each step in which it differs from the delivered result. The
// attempt's manifest is in the store only if the worker uploaded it before the verdict.
func (b *batch) addRefuted(ctx context.Context, s *settled, attempt int) error {
	a := &s.Build.Attempts[attempt]
	m, err := readManifest(ctx, b.store, &a.Opening.Summary)
	if err != nil {
		return err
	}
	results, err := stepResults(ctx, b.store, m, s.rows)
	if err != nil {
		return err
	}
	err = b.keep(manifestOf(&a.Opening.Summary), dayOf(s.WallMillis))
	if err == nil {
		err = b.keepEnds(s, m)
	}
	for i := 0; i < len(results) && err == nil; i++ {
		r := s.ran(i, attempt+1, results[i])
		if s.upheld != nil {
			r.upheld = s.upheld[i]
		}
		same := r.upheld != nil && slices.Equal(r.upheld.Outputs, r.result.Outputs)
		if same || len(r.result.Outputs) == 0 {
			continue
		}
		if r.Assurance.Verdict == assurance.NotReproducible {
			b.addDisputed(r)
			continue
		}
		r.Refuted, r.worker = true, []build.ID{a.Worker}
		r.Assurance = assurance.Assurance{Verdict: assurance.Undecided, Pool: r.Assurance.Pool, Image: r.Assurance.Image, Failed: r.Assurance.Failed}
		err = b.add(ctx, r)
	}
	return err
}
