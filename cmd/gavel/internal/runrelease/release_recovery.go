package runrelease

import (
	"fmt"
	"slices"

	"gavel/cmd/gavel/cli"
	"gavel/internal/release/jobfile"
)

// lacks reports whether the farm's newest recovery is one that the commit does not accept. A stranger's check fails
// without its id. A farm that was never recovered has zeros.
func (rel *release) lacks(recovery [32]byte) bool {
	return recovery != [32]byte{} && !slices.Contains(rel.commit.Recoveries, recovery)
}

// checkRecovery names a recovery that the commit lacks. A commit without the line recipe only gets a warning, because
// earlier releases of gavel have built such a commit.
func (rel *release) checkRecovery(recovery [32]byte, say func(format string, args ...any)) error {
	c := rel.commit
	if !rel.lacks(recovery) || rel.first != nil {
		return nil
	}
	err := c.Locate(fmt.Errorf("it does not accept the farm's recovery, so a stranger's check would fail. Put this line into [release], commit it, and tag the new commit: %s",
		jobfile.RecoveriesLine(append(slices.Clip(c.Recoveries), recovery))))
	if c.Recipe != 0 {
		return cli.Refused(err)
	}
	say("warning: %v", err)
	return nil
}

// newestRecovery returns the id of the farm's newest recovery, which covers all earlier ones.
func (r *run) newestRecovery() [32]byte { return r.farm.Rosters().RecoveryID(r.farm.Cluster()) }
