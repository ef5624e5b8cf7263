package coordinator

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"gavel/coordinator/members"
	"gavel/internal/base/recoveryids"
	"gavel/raftfsm/build"
)

// oldCopyName is the file that a node leaves in its directory when it learns that it has moved on without that directory.
const oldCopyName = "old-copy"

func markOldCopy(dir string) error { return os.WriteFile(filepath.Join(dir, oldCopyName), nil, 0o600) }

// Superseded returns an error if the farm goes on without this directory: the coordinator has moved to another one, or
// has no part in a recovery. Former coordinators that ran again would form a second farm with the same id.
//
// An id does not say which farm it belongs to. So only the lists in the farm's directory count, and the user's list for
// this farm. The last id of those decides, because a restore may go back behind an earlier recovery.
func (c *Config) Superseded() error {
	if exists(filepath.Join(c.Dir, oldCopyName)) {
		return fmt.Errorf("%s is not started, because %w. Delete the copy", c.Name, members.ErrOldCopy)
	}
	g, err := LoadGenesis(c.Genesis)
	if err != nil || c.Farm == "" {
		return nil // the node reports the error when it starts
	}
	chain, err := members.OpenChain(c.Dir, g)
	if err != nil {
		return nil // likewise
	}
	last, file := recoveryids.Last(c.Farm, filepath.Join(c.Farm, "worker"), recoveryids.FarmDir(g.Digest()))
	own := slices.ContainsFunc(chain.Rosters(), func(r build.Roster) bool { return r.Recovery != nil && r.ID(g.Digest()) == last })
	if last != (build.ID{}) && !own {
		return fmt.Errorf("%s is not started, because its farm has the accepted recovery %x, which goes on without it. "+
			"Former coordinators would form a second farm. If that recovery is another farm's, or was for practice, remove its id from %s", c.Name, last[:4], file)
	}
	return nil
}
