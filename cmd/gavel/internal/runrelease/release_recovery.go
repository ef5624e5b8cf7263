package runrelease

import (
	"fmt"
	"slices"

	"gavel/cmd/gavel/cli"
	"gavel/internal/release/jobfile"
)

// lacks reports whether the commit's gavel.toml omits the id of the farm's newest recovery, which is the argument.
// Other people's checks of the release would then fail. A farm that was never recovered, for example from a backup, has
// the zero id, and lacks then returns false.
func (rel *release) lacks(recovery [32]byte) bool {
	return recovery != [32]byte{} && !slices.Contains(rel.commit.Recoveries, recovery)
}

// checkRecovery returns an error if the farm was recovered, for example from a backup, and the commit's gavel.toml does
// not list the newest recovery's id. Other people's checks of the release would then fail.
//
// If that file has no key "recipe", checkRecovery only warns, because earlier releases of gavel accepted such commits.
// It does nothing if this run repeats a release on another farm.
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

// newestRecovery returns the id of the farm's newest recovery, such as a restart from a backup. Whoever accepts that id
// also accepts all earlier recoveries.
func (r *run) newestRecovery() [32]byte { return r.farm.Rosters().RecoveryID(r.farm.Cluster()) }
