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
	// maxWarm is how many warm directories terms may name. A tool has one or two.
	maxWarm = 8
	// maxWarmBytes bounds the path of one.
	maxWarmBytes = 255
	// flagWarm is the bit of an opening's finding that says that the run was warm.
	flagWarm = 0x10
)

// CheckWarm returns an error unless terms may have these warm directories.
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

// validateWarm refuses warm directories in terms that count on stakes, because a forger can blame its cache.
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

// Warm reports whether an attempt was warm. Its worker's word counts only where it was allowed to be: rechecks,
// panels and isolated builds are cold.
func (b *Build) Warm(a *Attempt) bool {
	return a.Opening.Warm && len(b.Terms.Warm) > 0 && a.Round == RoundFirst && !b.Isolated
}

// onlyWarm says that a worker has got its result warm, and not again in its recheck.
func (b *Build) onlyWarm(a *Attempt) bool { return b.Warm(a) && !b.repeated(a) }

// timesVary says that honest runs may need very different time and memory, so a limit is never fined. A cold run is
// many times slower than a warm one, and a poisoned cache can keep a warm one from ending.
func (b *Build) timesVary() bool { return len(b.Terms.Warm) > 0 }

// spareWarm lets the warm runs that differ from the judged result lose nothing but their pay. Call it after
// shareDispute, whose share they do not owe.
func (b *Build) spareWarm(e *Env, losses map[int]escrow.Credits) {
	judged, ends := b.ends()
	for i := range b.Attempts {
		if a := &b.Attempts[i]; ends && !e.house() && !a.Slashed && a.strays(judged) && b.onlyWarm(a) {
			losses[i] = 0
		}
	}
}

// blindWarm is the nonce of a commitment that also says that the run was warm: H("warm" ‖ nonce).
func blindWarm(nonce ID, warm bool) ID {
	if !warm {
		return nonce
	}
	return wire.NewHasher("warm").Fixed(nonce).Sum()
}
