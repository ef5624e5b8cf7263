package lineageindex

import (
	"bytes"
	"cmp"
	"fmt"
	"math"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/assurance"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/logleaves"
)

// producer is a run of an action that made a given file. It also records how much of that run the calling account may
// see, and whether the caller requested or received the run's result.
type producer struct {
	maker
	right accessLevel
	// The field mine is true if the calling account has requested the run's action, or got its result from the cache. The
	// field beside is the same for the account in question.beside. That account owns one of the last steps of the proof
	// that is being assembled.
	mine, beside bool
	expired      bool // the run's evidence is no longer kept
	// wrong holds the manifest of the run's result if the index does not have it under the run's key. That happens for a
	// result that has not settled or was refuted. Otherwise the field is nil.
	wrong     *build.Manifest
	signature []byte
}

func (p *producer) pending() bool { return p.Assurance.Verdict == assurance.Pending && !p.Refuted }

func (q *question) answerProducers(in *gavelv1.ProducersRequest, send func(*gavelv1.ProducersResponse) error) error {
	if len(in.Files) > lineageclient.MaxAsked {
		return malformed(fmt.Errorf("the request has %d files, but at most %d are allowed", len(in.Files), lineageclient.MaxAsked))
	}
	var files []lineage.Sum
	for _, raw := range in.Files {
		file, err := lineageclient.Sum(raw)
		if err != nil {
			return malformed(err)
		}
		files = append(files, file)
	}
	names := files
	if len(in.Paths) > 0 {
		if len(in.Paths) != len(files) {
			return malformed(fmt.Errorf("the request has %d paths for %d files", len(in.Paths), len(files)))
		}
		q.byPath = true
		names = nil
		for i, path := range in.Paths {
			names = append(names, (lineage.Output{Path: path, Sum: files[i]}).Name())
		}
	}
	var err error
	if q.beside, err = lineageclient.Steps(in.Beside); err != nil {
		return malformed(err)
	} else if len(q.beside) > lineage.MaxBeside {
		return malformed(fmt.Errorf("the request has %d steps, but at most %d are allowed", len(q.beside), lineage.MaxBeside))
	}
	find := q.producers
	if len(in.Paths) > 0 && in.Paths[0] == lineage.ActionPath {
		find = q.runsOfActions
	}
	found, err := find(files, names)
	if err != nil {
		return err
	}
	for i, file := range files {
		part := &gavelv1.ProducersResponse{}
		for _, p := range found[names[i]] {
			part.Producers = append(part.Producers, lineageclient.ProducerMessage(lineage.Producer{
				Step: p.Step, File: file, Path: p.path, Assurance: p.Assurance, Refuted: p.Refuted, Own: p.right == own, Readable: p.right != public,
				Others: !p.mine, Beside: p.beside,
			}))
		}
		delete(found, names[i])
		if len(part.Producers) > 0 {
			if err := send(part); err != nil {
				return err
			}
		}
	}
	return send(&gavelv1.ProducersResponse{Silent: q.silent})
}

// producers returns the runs that made each of the files, in the order of the method best. names[i] is the key of
// files[i], both in the index and in the returned map.
//
// A result passes through three places: the record of results that were served before their verdict, then the farm
// state, and finally the index. producers reads them in that order, so it cannot miss a result that moves on during the
// call.
func (q *question) producers(files, names []lineage.Sum) (map[lineage.Sum][]producer, error) {
	found, asked := map[lineage.Sum][]producer{}, &gavelv1.AnsweredRequest{}
	for i, file := range files {
		found[names[i]] = nil
		asked.Files = append(asked.Files, file[:])
	}
	early, err := q.provisional(asked)
	if err != nil {
		return nil, err
	}
	if err := q.awaitApplied(); err != nil {
		return nil, err
	}
	late, err := q.unsettled()
	if err == nil {
		err = q.awaitIndex()
	}
	if err != nil {
		return nil, err
	}
	var runs []*run
	for file := range found {
		makers, err := q.Index.makers(file, q.caller, func(o owner) bool { return q.rightToOwner(o) != public })
		if err != nil {
			return nil, err
		}
		for _, m := range makers {
			found[file], runs = append(found[file], producer{maker: m}), append(runs, m.run)
		}
	}
	last, err := q.addBeside(found)
	if err != nil {
		return nil, err
	}
	for _, u := range append(early, late...) {
		for file, path := range namesOf(u.result) {
			if others, wanted := found[file]; wanted {
				found[file], runs = append(others, producer{maker: maker{u.run, path}, wrong: u.result, signature: u.signature}), append(runs, u.run)
			}
		}
	}
	if err := q.loadRights(append(runs, last...)); err != nil {
		return nil, err
	}
	if err := q.relate(found, last); err != nil {
		return nil, err
	}
	for file, all := range found {
		if found[file], err = q.choose(file, all); err != nil {
			return nil, err
		}
	}
	return found, nil
}

// runsOfActions is like producers, for the confirmed runs of actions. It lists only those that the caller may read.
func (q *question) runsOfActions(actions, names []lineage.Sum) (map[lineage.Sum][]producer, error) {
	if err := q.catchUp(); err != nil {
		return nil, err
	}
	found := map[lineage.Sum][]producer{}
	for i, action := range actions {
		runs, err := q.Index.reproduced(action)
		if err == nil {
			err = q.loadRights(runs)
		}
		if err != nil {
			return nil, err
		}
		var all []producer
		for _, r := range runs {
			p := producer{maker: maker{run: q.withStatus(r)}, right: q.right(r)}
			if p.expired, err = q.Index.expired(p.Build); err != nil {
				return nil, err
			}
			if p.right != public && !p.expired {
				all = append(all, p)
			}
		}
		found[names[i]] = q.best(all)
	}
	return found, nil
}

// choose picks from `all`, the runs that made a file, those to report to the caller. It drops the runs that the caller
// may not see, and updates the status of the others, such as refuted or expired. The method best then sorts the list
// and limits its length.
func (q *question) choose(file lineage.Sum, all []producer) (out []producer, err error) {
	settled := math.MaxInt // the smallest distance of a settled, unrefuted and unexpired producer with the right `own`
	for _, p := range all {
		if p.right = q.right(p.run); p.right == public && (p.Refuted || p.pending()) { // refuted and pending results are not public
			continue
		}
		p.run = q.withStatus(p.run)
		if !p.Refuted && !p.pending() && p.right != public {
			if p, err = q.contradicted(file, p); err != nil {
				return nil, err
			}
		}
		if p.expired, err = q.Index.expired(p.Build); err != nil {
			return nil, err
		}
		if p.right == own && !p.Refuted && !p.pending() && !p.expired {
			settled = min(settled, p.distance())
		}
		out = append(out, p)
	}
	needless := func(p producer) bool {
		if q.byPath { // the gate must hear of each answer without a verdict, because it may be a copy of the settled result
			return p.expired && !p.Refuted && settled < math.MaxInt
		}
		return p.pending() && settled <= p.distance() && !slices.Contains(q.beside, p.Step)
	}
	return q.best(slices.DeleteFunc(out, needless)), nil
}

// best sorts the runs that made a file, most useful first, and keeps the first maxProducers of them. It also keeps the
// last steps of the caller's proof (q.beside), and one refuted run that the caller may see. So nobody can hide a
// forgery by making the same file many times.
//
// Runs to which the caller has the most access come first. Among equally well checked runs, the caller's own comes
// first. The reason is that the transparency log names a CI job only for builds that the job itself submitted.
func (q *question) best(all []producer) []producer {
	slices.SortStableFunc(all, func(a, b producer) int {
		return cmp.Or(cmp.Compare(b.right, a.right), trueFirst(!a.Refuted, !b.Refuted), a.distance()-b.distance(), trueFirst(!a.expired, !b.expired),
			cmp.Compare(a.rank(), b.rank()), trueFirst(a.Account == q.caller, b.Account == q.caller), bytes.Compare(b.key[:], a.key[:]))
	})
	seen := map[lineage.Step]bool{}
	all = slices.DeleteFunc(all, func(p producer) bool {
		again := seen[p.Step]
		seen[p.Step] = true
		return again
	})
	refuted, room := slices.IndexFunc(all, func(p producer) bool { return (p.Refuted || q.byPath && p.pending()) && p.right != public }), maxProducers
	var out []producer
	if refuted >= room {
		room--
	}
	for i, p := range all {
		if i < room || i == refuted || slices.Contains(q.beside, p.Step) {
			out = append(out, p)
		}
	}
	return out
}

func trueFirst(a, b bool) int {
	if a == b {
		return 0
	} else if a {
		return -1
	}
	return 1
}

// withStatus returns r, or a copy marked as refuted if a challenge has withdrawn the result since r was indexed.
func (q *question) withStatus(r *run) *run {
	if r.Refuted || !q.withdrawn(r.Build) {
		return r
	}
	changed := *r
	changed.Refuted, changed.Assurance.Withdrawn = true, true
	return &changed
}

// withdrawn reports whether a challenge has withdrawn a build's result. The farm state has only the newest withdrawals,
// and the status list has all older ones.
func (q *question) withdrawn(id build.ID) (is bool) {
	if q.listed == nil {
		q.listed = map[build.ID]bool{}
		q.failed = cmp.Or(q.failed, q.readWithdrawals())
	}
	q.Farm.FSM.Read(func(st *raftfsm.State) { _, is = st.Withdrawn(id) })
	return is || q.listed[id]
}

func (q *question) readWithdrawals() error {
	raw, err := q.Logged.ReadFile(logleaves.StatusPath, logleaves.MaxStatusBytes)
	if err != nil {
		return unlessAbsent(err)
	}
	list, err := logleaves.ReadUnverifiedStatus(raw)
	if err != nil {
		return err
	}
	for _, e := range list.Events {
		if leaf, err := logleaves.Read(e.Entry); err != nil {
			return err
		} else if leaf.Withdrawal != nil {
			q.listed[build.ID(leaf.Withdrawal.Build)] = true
		}
	}
	return nil
}
