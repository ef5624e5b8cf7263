// Package cheat is a test kit: workers that are dishonest on purpose, to show what a farm
// does about them. It owns the kinds of cheating and what each replaces in an honest
// worker. It never works for a farm that is not simulated, and says in the worker's log
// whenever it cheats.
package cheat

import (
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"gavel/internal/base/caches"
	"gavel/internal/base/userinput"
	"gavel/raftfsm/build"
	"gavel/worker"
)

// The kinds.
const (
	Forge    = "forge"    // bids low, and alters its results as a builder, direct answers too
	Copy     = "copy"     // as a validator commits to a guess instead of building
	Withhold = "withhold" // never uploads outputs
	Lazy     = "lazy"     // as a validator commits to an empty result without building
	Crash    = "crash"    // kills itself when its first command starts
	Garble   = "garble"   // lodges openings that do not decrypt
	Mislead  = "mislead"  // alters its direct answers, and nothing that it commits to
	Misprint = "misprint" // alters what commands print, and no result
	Parrot   = "parrot"   // as a validator commits to the right digest without the outputs' bytes
)

// Kinds are all of them.
var Kinds = []string{Forge, Copy, Withhold, Lazy, Crash, Garble, Mislead, Misprint, Parrot}

// ErrRefused is wrapped by errors that say why a worker may not cheat. Such a worker was
// not started, and has sent nothing to the farm.
var ErrRefused = errors.New("the worker was not started")

// Of returns the kind of cheating that a configuration asks for, or "" for none.
func Of(c worker.Config) string {
	return userinput.Word(c.Misbehave)
}

// Run runs a worker like worker.Run. If the configuration asks for a kind of cheating, the
// worker cheats. On a farm that is not simulated, such a worker is not started, and Run
// returns ErrRefused.
func Run(ctx context.Context, c worker.Config) error {
	kind := Of(c)
	if kind == "" {
		return worker.Run(ctx, c, worker.Surroundings{})
	}
	if !slices.Contains(Kinds, kind) {
		return fmt.Errorf(`%w: "misbehave" is %q, want one of %s`, ErrRefused, kind, strings.Join(Kinds, ", "))
	}
	c.Misbehave = ""
	c.DrainAfterSlash = new(false) // a cheat goes on
	if kind == Forge {
		lowball(&c)
	}
	return worker.Run(ctx, c, worker.Surroundings{Replace: func(p *worker.Parts) error { return replace(p, kind) }})
}

// replace makes the parts of an honest worker dishonest.
func replace(p *worker.Parts, kind string) error {
	if !p.Simulated {
		return fmt.Errorf(`%w: "misbehave" is %q, which works only on a simulated farm, such as gavel up makes; leave it out`, ErrRefused, kind)
	}
	log := p.Log.With("misbehaviour", kind)
	log.Warn("THIS WORKER MISBEHAVES ON PURPOSE, because its configuration says so")
	switch kind {
	case Forge:
		p.Executor = newForger(p.Executor, log)
	case Mislead:
		f := newForger(p.Executor, log)
		f.onlyDirect, p.Executor, p.Farm = true, f, denier{p.Farm}
	case Misprint:
		p.Executor = &misprinter{p.Executor, log}
	case Copy:
		known := caches.NewLRU[build.ID, *build.Manifest](copierKnows)
		p.Executor = &copier{inner: p.Executor, blobs: p.Blobs, log: log, known: known}
	case Parrot:
		p.Executor = &parrot{p.Executor, log}
	case Withhold:
		p.Farm = &withholder{Farm: p.Farm, log: log, told: make(map[string]bool)}
	case Lazy:
		p.Executor = &idler{p.Executor, p.Blobs, log}
	case Crash:
		p.Farm = &crasher{Farm: p.Farm, log: log, die: killSelf}
	case Garble:
		p.Farm = &garbler{p.Farm, log}
	}
	return nil
}

// full writes an id as the worker's log does.
func full(id build.ID) string { return hex.EncodeToString(id[:]) }
