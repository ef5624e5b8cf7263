package lineageindex

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/base/retry"
	"gavel/internal/base/shortid"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/logleaves"
)

type gathering struct {
	*question
	send func(*gavelv1.EvidenceResponse) error
	sent map[cas.Digest]bool // the directories whose whole trees were sent
}

func (q *question) answerEvidence(in *gavelv1.EvidenceRequest, send func(*gavelv1.EvidenceResponse) error) error {
	asked, err := q.resolve(in.Of)
	if err != nil {
		return err
	}
	var order []build.ID
	steps, known := map[build.ID][]producer{}, map[string]bool{}
	for _, p := range asked {
		if steps[p.Build] == nil {
			order = append(order, p.Build)
		}
		steps[p.Build] = append(steps[p.Build], p)
	}
	for _, id := range in.Known {
		known[string(id)] = true
	}
	g := &gathering{q, send, map[cas.Digest]bool{}}
	for _, id := range order {
		if err := g.sendBuild(id, steps[id], known[string(id[:])]); err != nil {
			return err
		}
	}
	last := &gavelv1.EvidenceResponse{}
	q.Farm.FSM.Read(func(st *raftfsm.State) { last.Genesis = wire.Encode(st.Genesis()) })
	if last.Status, err = q.statusFor(order); err != nil {
		return err
	}
	return send(last)
}

// statusFor returns the status list, once it shows all withdrawals of these builds. It must wait, because a verifier learns
// of withdrawals only from the list, and the list is signed a moment after each withdrawal.
func (q *question) statusFor(builds []build.ID) ([]byte, error) {
	var awaited []build.ID
	q.Farm.FSM.Read(func(st *raftfsm.State) {
		for _, id := range builds {
			if _, withdrawn := st.Withdrawn(id); withdrawn {
				awaited = append(awaited, id)
			}
		}
	})
	ctx, cancel := q.logWaitContext()
	defer cancel()
	for {
		raw, err := q.Logged.ReadFile(logleaves.StatusPath, logleaves.MaxStatusBytes)
		if len(awaited) == 0 || unlessAbsent(err) != nil {
			return raw, unlessAbsent(err)
		}
		lacking := 0
		if list, err := logleaves.ReadUnverifiedStatus(raw); err == nil {
			lacking = slices.IndexFunc(awaited, func(id build.ID) bool {
				_, _, listed := list.Withdrawn(id)
				return !listed
			})
		}
		if lacking < 0 {
			return raw, nil
		}
		if !retry.Pause(ctx, hopePause) {
			return nil, status.Errorf(codes.Unavailable, "the result of build %s was withdrawn, and the status list does not show that yet: try again later", shortid.Of(awaited[lacking]))
		}
	}
}

// resolve looks up the index's record of each run that a request names as the producer of a file. It also determines
// how much of each run the caller may see.
func (q *question) resolve(of []*gavelv1.Producer) (out []producer, err error) {
	if len(of) > lineageclient.MaxAsked {
		return nil, malformed(fmt.Errorf("the request has %d steps, but at most %d are allowed", len(of), lineageclient.MaxAsked))
	}
	var asked []lineage.Producer
	var refuted []lineage.Sum
	for _, m := range of {
		p, err := lineageclient.Producer(m)
		if err != nil {
			return nil, malformed(err)
		}
		asked = append(asked, p)
		if p.Refuted {
			refuted = append(refuted, p.File)
		}
	}
	var found map[lineage.Sum][]producer
	if len(refuted) > 0 {
		if found, err = q.producers(refuted, refuted); err != nil {
			return nil, err
		}
	}
	var runs []*run
	for _, a := range asked {
		var p producer
		if i := slices.IndexFunc(found[a.File], func(p producer) bool { return a.Refuted && p.Refuted && p.Step == a.Step }); i >= 0 {
			p = found[a.File][i]
		} else if p.run, err = q.delivered(a.Step); err != nil {
			return nil, err
		} else if a.Refuted && !q.withStatus(p.run).Refuted {
			return nil, status.Errorf(codes.NotFound, "%s has no refuted result that contains the file %x", named(a.Step), a.File)
		}
		out, runs = append(out, p), append(runs, p.run)
	}
	return out, q.loadRights(runs)
}

// delivered returns the index's record of the run whose result the requester received for step s. If the index has no
// such record, delivered waits until the index has caught up, and looks again. It fails if the record is still missing
// or has expired.
func (q *question) delivered(s lineage.Step) (*run, error) {
	r, err := q.Index.delivered(s)
	if r == nil && err == nil {
		if err = q.catchUp(); err == nil {
			r, err = q.Index.delivered(s)
		}
	}
	if err == nil { // an expired run proves nothing even if it is still indexed, because the steps that made its inputs are gone
		var expired bool
		if expired, err = q.Index.expired(s.Build); expired {
			return nil, status.Errorf(codes.FailedPrecondition, "the farm cannot prove %s, because that build is older than the farm's --retain-proofs period. Build the file again without the cache", named(s))
		}
	}
	if r == nil && err == nil {
		err = status.Errorf(codes.NotFound, "the log has no result of %s", named(s))
	}
	return r, err
}

func named(s lineage.Step) string {
	if s.Row == lineage.Alone {
		return fmt.Sprintf("build %s", shortid.Of(s.Build))
	}
	return fmt.Sprintf("row %d of build %s", s.Row, shortid.Of(s.Build))
}

// sendBuild sends the evidence of a build and of its given steps. If known is set, the caller already has the build's attestation files.
func (g *gathering) sendBuild(id build.ID, steps []producer, known bool) error {
	out := &gavelv1.BuildEvidence{Id: id[:]}
	var upheld []lineage.Step
	seen := map[string]bool{}
	for _, p := range steps {
		a := &gavelv1.StepAction{Row: int32(p.Row), Digest: p.Action.SHA256[:], Answer: p.signature}
		if g.right(p.run) == public {
			continue
		}
		if p.wrong == nil && p.Refuted && !p.Assurance.Withdrawn {
			var err error
			if p.wrong, err = g.Index.result(p.key); err != nil {
				return err
			}
		}
		if p.wrong != nil {
			a.Refuted = p.wrong.Bytes()
		}
		if key := fmt.Sprint(p.Row, " ", string(a.Refuted)); !seen[key] {
			seen[key], out.Actions = true, append(out.Actions, a)
			if p.wrong == nil {
				upheld = append(upheld, p.Step)
			}
		}
	}
	t, err := g.Logged.SettledBuild(id)
	if err == nil && t != nil && !known {
		err = g.addFiles(out, &t.Build)
	}
	if err == nil && t != nil && len(upheld) > 0 {
		err = g.sendRecipes(&t.Build, upheld)
	}
	if err != nil {
		return err
	}
	return g.send(&gavelv1.EvidenceResponse{Builds: []*gavelv1.BuildEvidence{out}})
}

// addFiles waits until a checkpoint of the transparency log covers build b, and then adds b's attestation files to out.
//
// The workers' signed statements reveal the build's command. So they are added only if the caller may read one of b's
// actions, that is, if out.Actions is not empty. For a shift (a build of many actions) one readable action is enough,
// because the shift's own command reveals only how many actions it has.
func (g *gathering) addFiles(out *gavelv1.BuildEvidence, b *build.Build) error {
	ctx, cancel := g.logWaitContext()
	defer cancel()
	for {
		if at, err := g.Farm.Covered(b.ID); err != nil {
			return err
		} else if at != nil {
			break
		}
		if !retry.Pause(ctx, askPause) {
			return status.Errorf(codes.Unavailable, "no checkpoint of the log covers build %s yet: try again later", shortid.Of(b.ID))
		}
	}
	files, err := g.Farm.Attested(g.ctx, b)
	if err != nil || files.SummaryBundle == "" {
		return err
	}
	out.Summary, out.Transcript, out.Manifest = []byte(files.SummaryBundle), files.Transcript, files.Manifest
	for _, a := range files.Attestations {
		if len(out.Actions) > 0 && slices.Equal(a.Result, b.Delivered[:]) {
			out.Provenances = append(out.Provenances, []byte(a.Bundle))
		}
	}
	m := new(build.Manifest)
	if err := wire.Decode(files.Manifest, m); err != nil {
		return err
	}
	if alone, err := g.Index.delivered(lineage.Step{Build: b.ID, Row: lineage.Alone}); err != nil || alone != nil {
		return err // not a shift: an output with the name of the exit statuses' file is an ordinary output, and must not be sent
	}
	out.Ends, err = endsOf(g.ctx, g.Store, m)
	return g.explainMissing(err, "the exit statuses of the build's rows", lineage.Step{Build: b.ID, Row: lineage.Alone})
}

// sendRecipes sends the actions, commands and directories of some steps of a build, and nothing of its other steps.
func (g *gathering) sendRecipes(b *build.Build, steps []lineage.Step) error {
	all, err := readRecipes(g.ctx, g.Store, &b.Terms)
	if err != nil {
		return g.explainMissing(err, "the step's action and command", steps[0])
	}
	out := &gavelv1.EvidenceResponse{}
	if all.rows == 0 || len(steps) == all.rows && len(b.DeliveredRows()) == 0 { // without row digests, a reader can check a row only against the list of all rows
		for _, raw := range all.blobs {
			out.Blobs = append(out.Blobs, raw)
		}
	}
	for _, s := range steps {
		a := all.actions[max(0, s.Row)]
		if all.rows > 0 {
			raw, command, err := a.Encode()
			if err != nil {
				return err
			}
			out.Blobs = append(out.Blobs, raw, command)
		}
		if err := g.sendDirectory(a.InputRoot, nil, s); err != nil {
			return err
		}
	}
	return g.send(out)
}

func (g *gathering) sendDirectory(d cas.Digest, path []string, of lineage.Step) error {
	if g.sent[d] || d.Size == 0 {
		return nil
	}
	g.sent[d] = true
	raw, err := readBlob(g.ctx, g.Store, d)
	if err != nil {
		return g.explainMissing(err, fmt.Sprintf("the list of the step's inputs in %q", "/"+strings.Join(path, "/")), of)
	}
	dir, err := tree.ParseDirectory(raw)
	if err == nil {
		err = g.send(&gavelv1.EvidenceResponse{Blobs: [][]byte{raw}})
	}
	for i := 0; err == nil && i < len(dir.Directories); i++ {
		err = g.sendDirectory(dir.Directories[i].Digest, append(path, dir.Directories[i].Name.String()), of)
	}
	return err
}

// explainMissing converts errGone to an error that names the missing part of a step's evidence. It returns other errors unchanged.
func (g *gathering) explainMissing(err error, what string, of lineage.Step) error {
	if !errors.Is(err, errGone) {
		return err
	}
	kept := "for ever"
	if retain := g.Retain(); retain > 0 {
		kept = fmt.Sprintf("for %.4g days", retain.Hours()/24)
	}
	return status.Errorf(codes.FailedPrecondition, "the farm cannot prove %s, because the store lacks %s: %v. The farm keeps evidence %s. Build the file again without the cache", named(of), what, err, kept)
}
