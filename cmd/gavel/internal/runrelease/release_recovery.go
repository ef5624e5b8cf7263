package runrelease

import (
	"fmt"
	"slices"

	"gavel/cmd/gavel/cli"
	"gavel/internal/release/jobfile"
)

// lacks reports whether the commit's gavel.toml fails to accept recovery, the id of the farm's newest recovery. Other
// people's checks would then fail. The zero id, of a farm that was never recovered, is always accepted.
func (rel *release) lacks(recovery [32]byte) bool {
	return recovery != [32]byte{} && !slices.Contains(rel.commit.Recoveries, recovery)
}

// checkRecovery returns an error if the commit does not accept the farm's newest recovery. If the commit's gavel.toml
// has no key "recipe", it only warns, because earlier releases of gavel accepted such commits.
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
