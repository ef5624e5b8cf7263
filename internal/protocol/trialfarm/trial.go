// Package trialfarm recognises a trial farm, whose workers use the weak sandbox "process". Such a farm is only for trying gavel on one's own
// code. A trial farm is recognised by its pools, which require the worker class of that sandbox. The class serves as the marker because
// coordinators of every gavel version enforce it, and every client can see it.
package trialfarm

import (
	"cmp"
	"fmt"
	"runtime"
	"slices"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/userns"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/verify/dossier"
)

// Sandbox is the name of the weak sandbox.
const Sandbox = "process"

// Class is the prefix of the worker class that a worker with the weak sandbox reports. It names no processor model or kernel version, so
// that the farm still works after an upgrade of the machine.
const Class = runtime.GOOS + "/" + runtime.GOARCH + "/" + Sandbox

// Founded reports whether a genesis belongs to a trial farm. Only the pools in the genesis decide this, and never a pool created later.
func Founded(g *raftfsm.Genesis) bool {
	return slices.ContainsFunc(g.Pools, func(p build.Pool) bool { return admitsOnlyIt(p.Class) })
}

// Farm reports whether the farm that sent info is a trial farm. It parses the genesis only if a pool has a trial class.
func Farm(info *gavelv1.InfoResponse) bool {
	if !slices.ContainsFunc(info.Pools, func(p *gavelv1.Pool) bool { return admitsOnlyIt(p.Class) }) {
		return false
	}
	g, err := dossier.ReadGenesis(info.Genesis)
	return err == nil && Founded(g)
}

func admitsOnlyIt(class string) bool {
	parts := strings.Split(class, "/")
	return len(parts) == 3 && parts[2] == Sandbox
}

// Lacks returns the error for a feature that a trial farm (a farm with only the weak sandbox) does not have. The error
// says how to enable the full sandbox on this machine. That advice fits, because a trial farm serves only the machine
// that it runs on.
func Lacks(what string) error {
	return fmt.Errorf("this farm has only the weaker sandbox, so it takes no %s. Make a new farm with the full sandbox. To enable that sandbox, %s", what,
		cmp.Or(userns.Change(), "run gavel doctor and follow its advice"))
}
