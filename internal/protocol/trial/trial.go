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
)

// Sandbox is the name of the weak sandbox.
const Sandbox = "process"

// Class begins the class of this machine's workers if they have that sandbox. It names neither processor nor kernel,
// so that the farm outlasts an upgrade of the machine.
const Class = runtime.GOOS + "/" + runtime.GOARCH + "/" + Sandbox

// Pool reports whether a pool with this class admits only workers with that sandbox.
func Pool(class string) bool {
	parts := strings.Split(class, "/")
	return len(parts) == 3 && parts[2] == Sandbox
}

// Farm reports whether a farm has such a pool.
func Farm(pools []*gavelv1.Pool) bool {
	return slices.ContainsFunc(pools, func(p *gavelv1.Pool) bool { return Pool(p.Class) })
}

// Lacks returns the refusal of something that such a farm cannot do. The farm serves only its own machine, so the
// advice is for this one.
func Lacks(what string) error {
	return fmt.Errorf("this farm has the sandbox process, which has no %s. Make a new farm with the full sandbox. For that, %s", what,
		cmp.Or(userns.Change(), "see what gavel doctor says"))
}
