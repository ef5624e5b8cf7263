// Package trial recognises a farm whose workers have the weak sandbox process. Such a farm is for trying gavel on
// one's own code. Its pools admit only the class of that sandbox, so the rules of every release keep other workers
// out, and every client can see what the farm is.
package trial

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

// Class begins the class of this machine's workers if they have that sandbox. It names neither processor nor kernel,
// so that the farm outlasts an upgrade of the machine.
const Class = runtime.GOOS + "/" + runtime.GOARCH + "/" + Sandbox

// Founded reports whether a genesis is that of such a farm. A pool that the admin of another farm makes later does not
// count, whatever its class.
func Founded(g *raftfsm.Genesis) bool {
	return slices.ContainsFunc(g.Pools, func(p build.Pool) bool { return admitsOnlyIt(p.Class) })
}

// Farm is Founded for the farm that has sent this answer. It reads the genesis only if a pool has such a class.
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

// Lacks returns the refusal of something that such a farm cannot do. The farm serves only its own machine, so the
// advice is for this one.
func Lacks(what string) error {
	return fmt.Errorf("this farm has only the weaker sandbox, so it takes no %s. Make a new farm with the full sandbox. For that, %s", what,
		cmp.Or(userns.Change(), "see what gavel doctor says"))
}
