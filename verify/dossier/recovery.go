package dossier

import (
	"fmt"
	"slices"

	"gavel/internal/proof/checkfailure"
	"gavel/raftfsm/build"
	"gavel/verify/logleaves"
)

// A recovery drops the end of a farm's log, so evidence from that end fails with a later status list. This file tells
// such evidence from a forgery. It changes only the words of a failure, and never lets a check pass.

// cut is the place at which a recovery has cut the log.
type cut struct {
	*build.Recovery
	id   ID
	kept uint64 // the number of leaves before the recovery's own
}

// cuts returns the recoveries in f's status list, oldest first.
func (f *Farm) cuts() (all []cut) {
	members := f.opened.members
	for _, r := range members.Rosters() {
		if r.Recovery != nil {
			all = append(all, cut{r.Recovery, r.ID(f.opened.trust.Genesis.Digest()), members.Leaf(r.Version)})
		}
	}
	return all
}

// explain returns the failure for a checkpoint or a status list with which the former coordinators signed leaves beyond
// the cut. signedUnix is not positive if the signatures have no time. explain returns nil if they are older than the
// kept history, because the recovery cannot have lost such leaves.
func (c cut) explain(what string, signedUnix int64) error {
	keptUnix := c.KeptMillis / 1000
	recoveredUnix := c.WallMillis / 1000
	switch {
	case signedUnix > 0 && signedUnix < keptUnix:
		return nil
	case signedUnix > recoveredUnix:
		return fmt.Errorf("the log has forked: former coordinators signed %s on %s, after recovery %.6x had replaced them on %s. Do not use the file, and tell the farm's admin",
			what, date(signedUnix), c.id, date(recoveredUnix))
	}
	return fmt.Errorf("%s %w %.6x of %s, which kept the log up to %s. The farm no longer vouches for it. Ask for a new proof, or for a new build if the farm has lost this one",
		what, checkfailure.ErrLost, c.id, date(recoveredUnix), date(keptUnix))
}

// eventsBefore returns the events among the first leaves of f's log.
func (f *Farm) eventsBefore(size uint64) []logleaves.Event {
	return slices.DeleteFunc(slices.Clone(f.Status.Events), func(e logleaves.Event) bool { return e.Leaf >= size })
}

// agreesWith reports whether two logs have the same events among their first leaves.
func (f *Farm) agreesWith(other *Farm, size uint64) bool {
	return slices.EqualFunc(f.eventsBefore(size), other.eventsBefore(size), sameEvent)
}

// cutFrom returns the recovery at which f's log parts from the former log. It reports false if they part elsewhere.
func (f *Farm) cutFrom(former *Farm) (cut, bool) {
	for _, c := range f.cuts() {
		if c.kept < former.Status.Size && f.agreesWith(former, c.kept) && !f.agreesWith(former, c.kept+1) {
			return c, true
		}
	}
	return cut{}, false
}

// explainContradiction names the recovery because of which two status lists differ. It returns nil if there is none.
func explainContradiction(former, later *Farm) error {
	if later.Recovery == nil || former.Recovery != nil && former.Recovery.Recovery.WallMillis > later.Recovery.Recovery.WallMillis {
		former, later = later, former
	}
	c, found := later.cutFrom(former)
	if !found {
		return nil
	}
	return c.explain("the saved status list", former.SignedAt.Unix())
}

// before returns the farm with the coordinators and keys that it had in the part of the log that c has dropped. It
// returns nil if f.replaced shows that the logs part elsewhere.
func (f *Farm) before(c cut) *Farm {
	if former := f.replaced; former != nil && former.Status.Size > c.kept && !f.agreesWith(former, c.kept+1) {
		if !f.agreesWith(former, c.kept) {
			return nil
		}
		return former // only its list has the changes of keys that were lost too
	}
	status := *f.Status
	status.Size = c.kept
	status.Events = f.eventsBefore(c.kept)
	q := f.opened
	members, err := logleaves.Founders(q.trust.Genesis).Accepting(c.Earlier).After(status.Events)
	if err != nil {
		return nil
	}
	q.status = &status
	q.members = members
	return farmOf(q)
}

// explainLoss rewrites the failures of r if its evidence is without fault, but comes from a part of the log that a
// recovery has dropped. checkWith repeats the check with another status list.
func (f *Farm) explainLoss(r *Report, checkWith func(*Farm) *Report) {
	if r.Verified() || r.Log != nil {
		return
	}
	for _, c := range f.cuts() {
		former := f.before(c)
		if former == nil {
			continue
		}
		then := checkWith(former)
		if !then.Verified() || then.Log == nil || then.Log.Size <= c.kept {
			continue
		}
		if why := c.explain("the checkpoint of this build", then.Log.CosignedUnix); why != nil {
			r.Failures = slices.DeleteFunc(r.Failures, func(text string) bool { return checkfailure.KindOf(r, text) != checkfailure.Disowned })
			r.failAs(checkfailure.KindOfError(why), "%v", why)
			return
		}
	}
}
