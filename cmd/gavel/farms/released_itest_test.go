//go:build itest

package farms

import (
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client"
	"gavel/cmd/gavel/operate"
	"gavel/lab/kit/farmtest"
	"gavel/raftfsm/build"
)

// releasedFarms has directories of farms as releases left them, each under the commit that
// made it, with the accounts, builds and images that the release showed.
// testdata/released/make makes such a directory with the current release.
const releasedFarms = "../../../testdata/released"

// A farm's directory that an earlier release made opens with every balance, build and
// image, and audits; it builds on under its own rules, goes over to the newest, builds on
// under those, and audits again, from its first entry.
func TestReleasedFarmsLiveOn(t *testing.T) {
	archives, err := filepath.Glob(filepath.Join(releasedFarms, "*.tar.xz"))
	if err != nil || len(archives) == 0 {
		t.Fatalf("no farm in %s (%v)", releasedFarms, err)
	}
	for _, archive := range archives {
		t.Run(strings.TrimSuffix(filepath.Base(archive), ".tar.xz"), func(t *testing.T) {
			f := farmtest.Unpack(t, archive)
			dir := filepath.Dir(f.Dir)
			f.HasAll(dir)
			f.Audits()
			var cluster operate.ClusterReport
			f.Ask(&cluster, "cluster", "status")
			f.Submit(farmtest.Honest).Report(client.ExitDone)
			var now operate.RulesReport
			f.Ask(&now, "cluster", "rules", "newest")
			if now.Rules != uint32(build.NewestRules) || cluster.Rules > now.Rules {
				t.Fatalf("the rules went from %d to %+v", cluster.Rules, now)
			}
			f.Submit(farmtest.Honest).Report(client.ExitDone)
			f.Conserved()
			f.Audits()
			f.Stop()
			f.Start()
			f.HasBuilds(dir)
			f.Audits()
		})
	}
}
