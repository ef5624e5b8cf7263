package lineageindex

import (
	"errors"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// suspect is something that may be compromised, such as a worker or a file. A recall lists every run that used it. The
// outputs of those runs become suspects in turn. For such an output, the field `through` holds its digest.
type suspect struct {
	node    node
	through lineage.Sum
}

// recalled is one run that a recall has found. A recall lists everything that was built with a certain worker, image,
// file or package.
type recalled struct {
	*run
	result  *build.Manifest
	depth   int
	through lineage.Sum
}

// recall finds every run that depends on `first`, which stands for a suspect worker, image, file or package. It finds
// the runs that used `first` (depth 0), then the runs that used their outputs (depth 1), and so on. It calls visit for
// each. Its cost grows with the number of runs found, not with the size of the index.
//
// The callback `wanted` selects the runs to visit and follow at each depth. The argument `more` lists further suspects,
// which enter the search at depth 1.
func (x *Index) recall(first node, more []suspect, wanted func(runs []*run, depth int) ([]*run, error), visit func(recalled) error) error {
	seen, through := map[node]bool{}, map[runKey]lineage.Sum{}
	for depth, level := 0, []suspect{{node: first}}; len(level)+len(more) > 0; depth, level, more = depth+1, more, nil {
		var keys []runKey
		for _, s := range level {
			err := x.users(s.node, seen, func(k runKey) error {
				if _, again := through[k]; !again {
					through[k], keys = s.through, append(keys, k)
				}
				if len(through) > maxRecalled {
					return status.Errorf(codes.OutOfRange, "more than %d build steps are affected, which is too many for one recall", maxRecalled)
				}
				return nil
			})
			if err != nil {
				return err
			}
		}
		slices.SortFunc(keys, func(a, b runKey) int { return slices.Compare(a[:], b[:]) })
		for part := range slices.Chunk(keys, lineageclient.MaxAsked) {
			runs, err := x.runs(part)
			if err == nil {
				runs, err = wanted(runs, depth)
			}
			for i := 0; err == nil && i < len(runs); i++ {
				r := recalled{run: runs[i], depth: depth, through: through[runs[i].key]}
				if r.result, err = x.result(r.key); err == nil {
					more, err = append(more, suspectsOf(r.result)...), visit(r)
				}
			}
			if err != nil {
				return err
			}
		}
	}
	return nil
}

// suspectsOf returns the output files of a recalled result, which the recall must follow next. It skips empty files,
// because they pass no data to later steps.
func suspectsOf(m *build.Manifest) (out []suspect) {
	for _, o := range m.Outputs {
		if o.Type == build.OutputFile && o.Size > 0 {
			out = append(out, suspect{blobNode(o.Digest), o.Digest})
		}
	}
	return out
}

// recallTarget returns the node that a recall request names. inLog is true if the public log shows which steps used the node.
func recallTarget(in *gavelv1.RecallRequest) (n node, inLog bool, err error) {
	var sum lineage.Sum
	switch of := in.Of.(type) {
	case *gavelv1.RecallRequest_Worker:
		sum, err = lineageclient.Sum(of.Worker)
		return workerNode(sum), true, err
	case *gavelv1.RecallRequest_File:
		sum, err = lineageclient.Sum(of.File)
		return blobNode(sum), false, err
	case *gavelv1.RecallRequest_Image:
		if !strings.HasPrefix(of.Image, "sha256:") {
			err = errors.New("the image must be named by its digest")
		}
		return imageNode(of.Image), true, err
	case *gavelv1.RecallRequest_Package:
		n, _ = packageNodes(of.Package)
		if !strings.HasPrefix(of.Package, "pkg:") {
			err = errors.New("the package must be named by its package URL")
		}
		return n, false, err
	}
	return n, false, errors.New("the request names no worker, image, file or package")
}

// answerRecall serves the call Recall, which lists everything that was built with a given worker, image, file or
// package. The search goes through the steps that the caller may read.
//
// For a worker or an image, it also goes through other accounts' steps that used that worker or image, because the
// transparency log makes such use public. Only the admin gets those steps in the answer.
func (q *question) answerRecall(in *gavelv1.RecallRequest, send func(*gavelv1.RecallResponse) error) error {
	if !q.Farm.Known(q.caller) {
		return status.Error(codes.PermissionDenied, "your key has no account in this farm, so it cannot see any build steps: use the key that you built with")
	}
	if name := in.GetWorkerName(); name != "" {
		id, err := q.workerNamed(name)
		if err != nil {
			return err
		}
		in = &gavelv1.RecallRequest{Of: &gavelv1.RecallRequest_Worker{Worker: id[:]}}
	}
	first, inLog, err := recallTarget(in)
	if err != nil {
		return malformed(err)
	}
	if err := q.catchUp(); err != nil {
		return err
	}
	var admin bool
	q.Farm.FSM.Read(func(st *raftfsm.State) {
		a, ok := st.Account(q.caller)
		admin = ok && a.Role == escrow.Admin
	})
	visit := func(r recalled) error {
		if !admin && q.right(r.run) == public {
			return nil
		}
		r.run = q.withStatus(r.run)
		return send(&gavelv1.RecallResponse{Steps: []*gavelv1.RecalledStep{r.message()}})
	}
	more, err := q.recallDirect(in.GetWorker(), visit)
	if err != nil {
		return err
	}
	err = q.Index.recall(first, more, func(runs []*run, depth int) ([]*run, error) {
		err := q.loadRights(runs)
		return slices.DeleteFunc(runs, func(r *run) bool { return q.right(r) == public && (depth > 0 || !inLog || r.Refuted) }), err
	}, visit)
	if err != nil {
		return err
	}
	last, err := q.recallGaps(first, inLog)
	if err != nil {
		return err
	}
	return send(last)
}

// recallDirect visits a worker's refuted direct answers that are not in the index, and returns their output files.
func (q *question) recallDirect(worker []byte, visit func(recalled) error) (files []suspect, err error) {
	if worker == nil {
		return nil, nil
	}
	answers, err := q.provisional(&gavelv1.AnsweredRequest{Worker: worker})
	for i := 0; err == nil && i < len(answers); i++ {
		a := answers[i]
		var indexed bool
		if indexed, err = q.Index.hasRefuted(a.run.Step, a.result); err == nil && !indexed {
			files, err = append(files, suspectsOf(a.result)...), visit(recalled{run: a.run, result: a.result})
		}
	}
	return files, err
}

// recallGaps reports why a recall (a list of everything that was built with some worker, image, file or package) may be
// incomplete. It lists the unreachable coordinators, and counts the unsettled builds and the steps whose inputs are
// unknown. Expired steps are counted with the latter, so that a client that ignores SinceMillis still learns of them.
//
// The argument `of` is the recalled thing. inLog is true if that thing is a worker or an image.
func (q *question) recallGaps(of node, inLog bool) (*gavelv1.RecallResponse, error) {
	out := &gavelv1.RecallResponse{Silent: q.silent}
	gone, err := q.Index.countUnreadable()
	if err == nil {
		out.SinceMillis, out.UnknownInputs, err = q.Index.unsearched(of, inLog)
	}
	for o, steps := range gone {
		if q.rightToOwner(o) != public {
			out.UnknownInputs += steps
		}
	}
	var live []owner
	q.Farm.FSM.Read(func(st *raftfsm.State) {
		for _, b := range st.Live() {
			live = append(live, ownerOf(b))
		}
	})
	for _, o := range live {
		if q.rightToOwner(o) != public {
			out.Unsettled++
		}
	}
	return out, err
}

func (r recalled) message() *gavelv1.RecalledStep {
	m := &gavelv1.RecalledStep{
		Step: lineageclient.StepMessage(r.Step), Depth: uint32(r.depth), Requester: r.Requester, WallMillis: r.WallMillis,
		Assurance: lineageclient.AssuranceMessage(r.Assurance), Refuted: r.Refuted,
	}
	if r.depth > 0 {
		m.Through = r.through[:]
	}
	for _, o := range r.result.Outputs {
		switch {
		case o.Type != build.OutputFile:
		case len(m.Outputs) < maxListedOutputs:
			m.Outputs = append(m.Outputs, &gavelv1.StepOutput{Path: o.Path, File: o.Digest[:]})
		default:
			m.MoreOutputs++
		}
	}
	return m
}
