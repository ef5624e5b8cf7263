package receivedresults

import (
	"errors"

	"gavel/raftfsm/build"
)

// logPage is how many builds are read from the log at once.
const logPage = 256

// errLogBehind says that builds have left the farm state and are not in the log yet.
var errLogBehind = errors.New("the coordinator's transparency log is still missing some builds")

// Log lists the builds of the transparency log, the last logged first. service.Server implements it.
type Log interface {
	Settled(before uint64, limit int) (page []*build.Transcript, older uint64, err error)
}

// visitInState calls visit for each build in `retained` that had not settled before the given farm time.
//
// `retained` comes from the farm state, which drops the builds that settled longest ago. So matching builds may be
// missing. `last` is then the highest SettledOrder that a missing build can have, and the caller must read those builds
// from the transparency log. Otherwise `last` is 0.
func visitInState(retained []*build.Build, farmMillis int64, visit func(*build.Build)) (last uint64) {
	var oldest *build.Build
	for _, b := range retained {
		if b.State != build.Settled || b.SettledAt >= farmMillis {
			visit(b)
		}
		if b.State == build.Settled && (oldest == nil || b.SettledOrder < oldest.SettledOrder) {
			oldest = b
		}
	}
	if oldest == nil || oldest.SettledAt < farmMillis {
		return 0
	}
	return oldest.SettledOrder - 1
}

// visitLogged calls visit for builds in the transparency log, in descending SettledOrder, which numbers the builds as
// they settle. It begins with the number `last`, and stops at the first build that settled before the given farm time.
// The log is only roughly in that order, so visitLogged reads on until it has found every number in between.
func visitLogged(log Log, last uint64, farmMillis int64, visit func(*build.Build)) error {
	ahead := map[uint64]*build.Build{} // seen before their turn
	for before := uint64(0); last > 0; {
		page, older, err := log.Settled(before, logPage)
		if err != nil {
			return err
		}
		for _, t := range page {
			if t.Build.SettledOrder <= last {
				ahead[t.Build.SettledOrder] = &t.Build
			}
		}
		for ; last > 0 && ahead[last] != nil; last-- {
			if ahead[last].SettledAt < farmMillis {
				return nil
			}
			visit(ahead[last])
			delete(ahead, last)
		}
		before = older
		if older == 0 && last > 0 {
			return errLogBehind
		}
	}
	return nil
}
