package poolhealth

import (
	"fmt"

	"gavel/internal/display/words"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// Loss describes which builds a pool could no longer run after a worker leaves. It returns "" if default builds are not
// affected, both with the workers' own tools and in images. For a market that cannot build now, it says what the market
// would then lack. It iterates over all workers of the pool several times.
func Loss(st *raftfsm.State, pool *build.Pool, d build.Departure) string {
	w, known := st.Worker(d.Worker)
	if !known || !w.In(pool) {
		return ""
	}
	first, err := newFirstBuild(st, pool)
	if err != nil {
		return "" // the pool takes no default build anyway
	}
	var loss, shortage string
	lost, kept := 0, 0 // of the platforms on which builds begin now
	var lostPlatform string
	for _, platform := range append([]string{build.PlatformHost}, takeCensus(st, pool).images()...) {
		before := first.prospect(st, build.Departure{}, platform)
		after := first.prospect(st, d, platform)
		if !begins(before) {
			if pool.Lane != build.LaneHouse && after.Obstacle.Code == build.CodeTooFew && after.Domains < before.Domains {
				shortage = "is further below its minimum: " + after.Obstacle.Detail
			}
			continue
		}
		if begins(after) {
			kept++
			if after.AcrossClasses && !before.AcrossClasses {
				loss = "has too few workers with the same tools. Builds without an image are then compared across classes of tools, and may not be verified"
			}
			if loss == "" && losesOrdinaryBuilds(st, pool, d, platform) {
				loss = "has too few sellers with the stake for a build of a minute. It takes only shorter builds, until the sellers raise their stakes"
			}
			continue
		}
		if lost++; lost == 1 {
			drain := d
			drain.Returns = true
			lostPlatform, loss = platform, describeBlocked(after, first.prospect(st, drain, platform))
		}
	}
	if lost+kept == 0 {
		loss = shortage
	}
	switch {
	case loss == "":
		return ""
	case lost > 0 && kept > 0:
		return fmt.Sprintf("pool %s %s. This holds for %s", pool.Name, loss, buildsOn(lostPlatform))
	}
	return fmt.Sprintf("pool %s %s", pool.Name, loss)
}

// losesOrdinaryBuilds reports whether builds with OrdinaryTerms begin on a platform now, but not after a departure.
func losesOrdinaryBuilds(st *raftfsm.State, pool *build.Pool, d build.Departure, platform string) bool {
	t, err := OrdinaryTerms(st, pool)
	return err == nil && !begins(prospectOn(st, d, *t, platform)) && begins(prospectOn(st, build.Departure{}, *t, platform))
}

// describeBlocked describes whether a build that cannot start would wait or be refused, and why. p is the prospect
// after the worker's removal, and `drained` is the prospect after its drain.
func describeBlocked(p, drained build.Prospect) string {
	if p.WaitMillis == 0 && drained.WaitMillis > 0 {
		return fmt.Sprintf("falls below its minimum. New builds wait for up to %s if the worker is drained, and are refused if it is removed or revoked: %s", words.LastingMillis(drained.WaitMillis), p.Obstacle.Detail)
	}
	if p.WaitMillis > 0 {
		return fmt.Sprintf("falls below its minimum, and new builds wait for up to %s: %s", words.LastingMillis(p.WaitMillis), p.Obstacle.Detail)
	}
	return "falls below its minimum, and refuses new builds: " + p.Obstacle.Detail
}

func buildsOn(platform string) string {
	switch platform {
	case build.PlatformHost:
		return "builds without an image"
	case storedImage:
		return "builds in the farm's images"
	}
	return "builds in the image " + platform
}
