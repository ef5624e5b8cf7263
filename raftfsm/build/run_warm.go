package build

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// A warm directory is an input that the requester's earlier builds have written and nobody has verified (RuleWarmBuilds).
// So a warm run alone proves nothing against its worker. docs/spec/PROTOCOL.md, 7.11, has the reasons.

const (
	// maxWarm is the maximum number of warm directories (caches that are kept between builds) in a build's terms. A tool
	// usually needs one or two.
	maxWarm = 8
	// maxWarmBytes is the maximum length of a warm directory's path.
	maxWarmBytes = 255
	// flagWarm is a bit in the encoded Finding of an Opening. It is set if the run reused cache directories from earlier
	// builds (was warm).
	flagWarm = 0x10
)

// CheckWarm returns an error unless dirs is a valid list of warm directories, the cache directories that a worker keeps
// between builds.
func CheckWarm(dirs []string) error {
	if len(dirs) > maxWarm {
		return fmt.Errorf("the build has %d warm directories, but at most %d are allowed", len(dirs), maxWarm)
	}
	for i, dir := range dirs {
		if !CleanPath(dir) || len(dir) > maxWarmBytes || i > 0 && dirs[i-1] >= dir {
			return fmt.Errorf("the warm directory %.80q is out of order, or is not a clean relative path of at most %d bytes", dir, maxWarmBytes)
		}
		if at := slices.IndexFunc(dirs[:i], func(above string) bool { return strings.HasPrefix(dir, above+"/") }); at >= 0 {
			return fmt.Errorf("the warm directory %q lies inside %q", dir, dirs[at])
		}
	}
	return nil
}

// validateWarm checks the warm (reused cache) directories of the terms. It refuses them in terms that rely on stake to
// deter forgery, because a forger could blame a wrong result on its cache.
func (t *Terms) validateWarm(pool *Pool) error {
	switch {
	case len(t.Warm) == 0:
		return nil
	case t.ValueAtRisk != 0 || t.Vary != 0 || t.Provisional:
		return errors.New("a warm build cannot have a value at risk, a varied environment or an answer before the verdict")
	case pool.Lane != LaneHouse && !t.once() && t.SamplePPM < draw.PPM:
		return fmt.Errorf("a warm build cannot be sampled in pool %q: a warm builder loses no stake for a wrong result, so every warm build must be validated", pool.Name)
	}
	return CheckWarm(t.Warm)
}

// Warm reports whether an attempt reused cache directories from earlier builds. The worker's own statement counts only
// where reuse was allowed. Rechecks, panel runs and isolated builds are never warm.
func (b *Build) Warm(a *Attempt) bool {
	return a.Opening.Warm && len(b.Terms.Warm) > 0 && a.Round == RoundFirst && !b.Isolated
}

// onlyWarm reports whether a worker got its result with a reused cache, and did not get the same result again in its
// recheck.
func (b *Build) onlyWarm(a *Attempt) bool { return b.Warm(a) && !b.repeated(a) }

// timesVary reports whether honest runs of the build may need very different time and memory, so that hitting a limit
// is never fined. That is so for a build with warm (reused cache) directories. A run without the cache is many times
// slower, and a poisoned cache can keep a run from ending.
func (b *Build) timesVary() bool { return len(b.Terms.Warm) > 0 }

// spareWarm waives the fines of workers whose wrong result may have come from a reused cache directory. That is a
// result which the worker got with such a cache, and did not get again when it repeated the run. These workers lose
// only their pay.
//
// Call spareWarm after shareDispute, so that their share of the dispute's cost is waived too.
func (b *Build) spareWarm(e *Env, losses map[int]escrow.Credits) {
	judged, ends := b.judgedWithinLimits()
	for i := range b.Attempts {
		if a := &b.Attempts[i]; ends && !e.house() && !a.Slashed && a.strays(judged) && b.onlyWarm(a) {
			losses[i] = 0
		}
	}
}

// blindWarm mixes the Warm flag into a commitment's nonce, so that the commitment covers the flag too. It returns
// H("warm" ‖ nonce) for a warm run, and otherwise nonce.
func blindWarm(nonce ID, warm bool) ID {
	if !warm {
		return nonce
	}
	return wire.NewHasher("warm").Fixed(nonce).Sum()
}
