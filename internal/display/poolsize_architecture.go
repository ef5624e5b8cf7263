package display

import (
	"fmt"
	"maps"
	"path"
	"slices"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/buildsize"
	"gavel/raftfsm/build"
)

// Architecture returns the architecture of a pool, such as "linux/arm64": the one in its class, or else the one of most
// of its working parties. It returns "" if the farm's description does not tell.
func Architecture(pool *gavelv1.Pool) (maximum string) {
	if named := build.ArchitectureOf(pool.GetClass()); named != "" {
		return named
	}
	domains := pool.GetKindDomains()
	for _, kind := range slices.Sorted(maps.Keys(domains)) {
		if kind == build.ArchitectureOf(kind) && domains[kind] > domains[maximum] {
			maximum = kind
		}
	}
	return maximum
}

// Processor returns the processor of the named pool's workers as Go names it, such as "arm64", or "" if it is unknown.
// An empty name means the default pool.
func Processor(info *gavelv1.InfoResponse, name string) string {
	if architecture := Architecture(poolNamed(info, name)); architecture != "" {
		return path.Base(architecture)
	}
	return ""
}

func poolNamed(info *gavelv1.InfoResponse, name string) *gavelv1.Pool {
	for _, p := range info.GetPools() {
		if p.Name == name || name == "" {
			return p
		}
	}
	return nil
}

// Misfit returns advice for a machine that is about to join a pool of another architecture, and otherwise "". The
// advice has the commands that give the machine a pool of its own. refused is true if the pool will not take the machine.
func Misfit(info *gavelv1.InfoResponse, name, operator, architecture string) (advice string, refused bool) {
	pool := poolNamed(info, name)
	has := Architecture(pool)
	if has == "" || has == architecture {
		return "", false
	}
	rules := buildsize.Rules(pool)
	create, own := rules.AdviseOwnPool(architecture)
	create = "\n  " + create
	for _, p := range info.Pools {
		if p.Shares == "" && !p.Closed && p.Lane == pool.Lane && Architecture(p) == architecture {
			create, own = "", p.Name
		}
	}
	established := int(pool.KindDomains[has]) >= rules.LeastDomains(1) && pool.KindDomains[architecture] == 0
	return fmt.Sprintf("this machine is %s, but pool %s is for %s. Each architecture needs a pool of its own. The admin types:%s\n  gavel cluster invite --worker --operator %s --pool %s",
			architecture, pool.Name, has, create, operator, own),
		build.ArchitectureOf(pool.Class) != "" || established && build.Rules(info.Rules).Has(build.RuleArchitectures)
}
