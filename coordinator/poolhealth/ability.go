// Package poolhealth reports whether a pool can run builds, and which of its workers are sick. It creates the terms of a
// default build as a client would, and checks them with the state machine's own rules. It never changes the farm state.
package poolhealth

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// maxImagesTried limits the images for which a pool's ability to build is checked. The images that most workers offer
// are tried.
const maxImagesTried = 4

// storedImage is a placeholder digest for any image in the farm's store. No worker has this image in its own container
// engine.
var storedImage = "sha256:" + strings.Repeat("0", 64)

// Of reports whether a default build can start in a pool, and if not, why. If the pool's workers run only images, Of
// assumes a build that names an image. It iterates over all workers of the pool several times.
func Of(st *raftfsm.State, pool *build.Pool) *gavelv1.PoolAbility {
	a := &gavelv1.PoolAbility{Pool: pool.Name, CanBuild: display.AbilityNo}
	if st.KeyHold() != nil {
		a.Why = display.KeysHeld
		return a
	}
	if closed, _ := st.PoolStanding(pool.Name); closed {
		a.CanBuild = display.Closed
		return a
	}
	first, err := newFirstBuild(st, pool)
	if err != nil {
		a.Why = err.Error()
		return a
	}
	p := first.prospect(st, build.Departure{}, build.PlatformHost)
	if !begins(p) {
		c := takeCensus(st, pool)
		images := c.images()
		inImage := bestProspect(st, first, images)
		if !c.host && len(images) > 0 {
			p, a.Needs = inImage, []string{display.NeedsImage}
		}
		a.Why = c.explain(p.Obstacle)
		if !begins(p) && len(images) > 0 && begins(inImage) {
			a.Why += ". A build with an image can begin"
		}
	}
	a.Domains, a.Suspended = uint32(p.Domains), uint32(p.Suspended)
	if why := buildterms.OldRulesRefusal(st.Rules()); why != "" {
		a.Why, a.Needs = why, nil
		return a
	}
	if !begins(p) {
		a.Needs, a.WaitMillis = nil, p.WaitMillis
		if p.WaitMillis > 0 {
			a.CanBuild = display.Waits
		}
		return a
	}
	a.CanBuild, a.Why = display.AbilityYes, ""
	if pool.Lane == build.LaneLottery {
		a.Needs = append(a.Needs, display.NeedsTicket)
	}
	if p.Leased {
		a.Needs = append(a.Needs, display.NeedsLease)
	}
	return a
}

func begins(p build.Prospect) bool { return p.Obstacle.Code == build.Done }

// bestProspect tries a first build with each image, and returns the outlook for the first image in which the build can
// start. If there is no such image, it returns the outlook in which the build may wait longest for workers.
func bestProspect(st *raftfsm.State, first *firstBuild, images []string) (best build.Prospect) {
	for i, image := range images {
		p := first.prospect(st, build.Departure{}, image)
		if begins(p) {
			return p
		}
		if i == 0 || p.WaitMillis > best.WaitMillis {
			best = p
		}
	}
	return best
}

// census summarises the platforms that a pool's workers offer. It leaves out drained and removed workers. Its counts
// never decide whether the pool can build.
type census struct {
	host     bool           // some worker runs builds without an image
	offering map[string]int // workers, by image
	members  int
	drained  []string // the workers that builds wait for until their drain is undone
	silent   []string // the sick workers that the state machine does not know as such
}

func takeCensus(st *raftfsm.State, pool *build.Pool) *census {
	c := &census{offering: map[string]int{}}
	for _, w := range st.Workers() {
		if !w.In(pool) {
			continue
		}
		p := st.Presence(w.ID)
		if Drained(st, w) {
			c.drained = append(c.drained, w.Name)
		}
		if p.Drains || p.Held || Removed(st, w) {
			continue
		}
		c.members++
		if Sick(st, w) != "" && p.Sickness == build.Healthy {
			c.silent = append(c.silent, w.Name)
		}
		for _, platform := range w.Platforms {
			switch platform {
			case build.PlatformHost:
				c.host = true
			case build.PlatformImages:
				c.offering[storedImage]++
			default:
				c.offering[platform]++
			}
		}
	}
	return c
}

// images returns the images to try: one of the store, and then those that most workers have themselves.
func (c *census) images() []string {
	own := slices.SortedFunc(maps.Keys(c.offering), func(a, b string) int {
		return cmp.Or(cmp.Compare(c.offering[b], c.offering[a]), cmp.Compare(a, b))
	})
	if at := slices.Index(own, storedImage); at > 0 {
		own = slices.Insert(slices.Delete(own, at, at+1), 0, storedImage)
	}
	return own[:min(len(own), maxImagesTried)]
}

// explain returns the state machine's reason why a build cannot start, and adds details about missing or sick workers.
func (c *census) explain(obstacle build.Outcome) string {
	why := obstacle.Detail
	switch {
	case obstacle.Code != build.CodePlatform && obstacle.Code != build.CodeTooFew:
		return why
	case c.members == 0:
		return "it has no workers, or only drained ones"
	case obstacle.Code == build.CodePlatform: // the refusal would advise another platform
		why = "no worker offers a platform"
	}
	if len(c.drained) == 1 {
		why += ". Worker " + c.drained[0] + " is drained"
	} else if len(c.drained) > 1 {
		why += ". " + words.Count(len(c.drained), "worker") + " are drained"
	}
	switch len(c.silent) {
	case 0:
		return why
	case 1:
		return why + ". Worker " + c.silent[0] + " is sick"
	}
	return why + ". " + words.Count(len(c.silent), "worker") + " are sick and offer no platform (gavel worker list)"
}
