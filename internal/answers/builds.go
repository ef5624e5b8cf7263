package answers

import (
	"errors"

	"gavel/raftfsm/build"
)

// logPage is how many builds are read from the log at once.
const logPage = 256

// errLogBehind says that builds have left the farm state and are not in the log yet.
var errLogBehind = errors.New("its transparency log lacks some builds yet")

// Log lists the builds of the transparency log, the last logged first. service.Server implements it.
type Log interface {
	Settled(before uint64, limit int) (page []*build.Transcript, older uint64, err error)
}

// earlier visits the builds that settled since a farm time and have a SettledOrder up to last. The log has builds
// nearly in that order, so it reads until it has seen every number down to a build that settled before that time.
func earlier(log Log, last uint64, farmMillis int64, visit func(*build.Build)) error {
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
		if before = older; older == 0 && last > 0 {
			return errLogBehind
		}
	}
	return nil
}
