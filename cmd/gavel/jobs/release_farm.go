package jobs

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/project/jobfile"
	"gavel/internal/release/recipe"
	"gavel/sandbox"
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
// It does nothing if this run repeats a release on another farm.
func (rel *release) checkRecovery(recovery [32]byte) error {
	c := rel.commit
	if !rel.lacks(recovery) || rel.first != nil {
		return nil
	}
	return cli.Refused(c.Locate(fmt.Errorf("it does not accept the farm's recovery, so a stranger's check would fail. Put this line into [release], commit it, and tag the new commit: %s",
		jobfile.RecoveriesLine(append(slices.Clip(c.Recoveries), recovery)))))
}

// newestRecovery returns the id of the farm's newest recovery, such as a restart from a backup. Whoever accepts that id
// also accepts all earlier recoveries.
func (r *run) newestRecovery() [32]byte { return r.farm.Rosters().RecoveryID(r.farm.Cluster()) }

// moveAdvice says what must change before the commit's project can release on another farm. `here` has that farm's
// id, log and recoveries, and the user's account there. `lacks` reports whether that farm lacks an image.
func moveAdvice(c *recipe.Commit, here *jobfile.Release, lacks func(image string) bool) string {
	lines := []string{"If the project has moved to this farm, put these lines into [release], in place of the old ones:", fmt.Sprintf(`  farm = "%x"`, here.Farm)}
	if c.Repository == "" {
		lines = append(lines, fmt.Sprintf(`  account = "%x"`, here.Account))
	}
	if here.Log != "" && here.Log != c.Log {
		lines = append(lines, fmt.Sprintf("  log = %q", here.Log))
	}
	if len(here.Recoveries) > 0 {
		lines = append(lines, "  "+jobfile.RecoveriesLine(here.Recoveries))
	} else if len(c.Recoveries) > 0 {
		lines = append(lines, "Remove the line recoveries, which is about the old farm.")
	}
	if here.Log == "" && c.Log != "" {
		lines = append(lines, "Remove the line log, or give it the address at which others reach this farm's log.")
	}
	var asked []string
	for _, j := range c.All {
		image, _ := recipe.Image(j)
		if image == sandbox.HostRoot || slices.Contains(asked, image) {
			continue
		}
		asked = append(asked, image)
		if !lacks(image) {
			continue
		}
		lines = append(lines, fmt.Sprintf("This farm lacks the image %s of job %s. Add it with `gavel image add NAME SOURCE`.", image, j.Name))
		if len(c.Images) > 0 {
			lines = append(lines, "SOURCE may be "+strings.Join(c.Images, " or ")+".")
		}
		lines = append(lines, "If `gavel image list` then shows another digest, write that digest into the jobs' line image.")
	}
	return strings.Join(append(lines, "Then commit, and tag the new commit"), "\n")
}

// lacksImage reports whether the farm answers that it has no such image.
func lacksImage(ctx context.Context, farm *client.Farm, image string) bool {
	_, err := farm.FindImage(ctx, image)
	return status.Code(err) == codes.NotFound
}
