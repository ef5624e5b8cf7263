package resultcheck

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
)

// This file explains the outputs that no step of the farm made, and says how to send their actions to the farm.

// asCopy returns the derivation of a file that Bazel copied locally, or nil. The copy must have the bytes of the
// action's input. Only known copying actions count. Any other command may exist to remove something from its input, so
// an unchanged output could mean that the command was skipped.
func (g *graphWalk) asCopy(n *node) *derivation {
	if !n.action.copies() || len(n.action.outputs) != 1 {
		return nil
	}
	original := originalOf(n.action)
	if original == nil {
		return nil
	}
	c := n.content.at(original.path + strings.TrimPrefix(n.path, n.action.outputs[0].path))
	d := &derivation{copied: true}
	if original.maker != nil {
		d.need(g.input(c, inputMode{past: n.past}))
	} else if there := g.Shipment.disk.content(c.path); !n.past && (there == nil || there.sum() != c.sum()) {
		return nil
	}
	if !d.fresh() {
		return nil
	}
	return d
}

// originalOf returns the input that a copying action copies, or nil. Any further inputs are the action's tools.
func originalOf(a *action) *artifact {
	inputs := allInputs(a)
	if len(inputs) > 1 && len(a.argv) > 0 {
		inputs = slices.DeleteFunc(inputs, func(in *artifact) bool { return !slices.Contains(a.argv[1:], in.path) })
	}
	if len(inputs) != 1 {
		return nil
	}
	return inputs[0]
}

// pathMapped returns the path that an output has in a step under --experimental_output_paths=strip.
func pathMapped(name string) string {
	return "bazel-out/cfg/" + strings.TrimPrefix(name, "bazel-out/"+configurationOf(name)+"/")
}

// findPathMapping marks the nodes that have no step, but whose content the farm has made with Bazel's path mapping.
func (g *graphWalk) findPathMapping(ctx context.Context, nodes []*node) error {
	asked := map[lineage.Output]*node{}
	var names []lineage.Output
	for _, n := range nodes {
		for _, name := range n.names() {
			name.Path = pathMapped(name.Path)
			if len(n.derivations) == 0 {
				asked[name] = n
				names = append(names, name)
			}
		}
	}
	if len(names) == 0 {
		return nil
	}
	found, err := g.farm.Makers(ctx, names)
	for _, p := range found {
		if n := asked[p.Output()]; n != nil {
			n.mapped = true
		}
	}
	return err
}

const noPathMapping = "--experimental_output_paths=off"

// localRequirements are the execution requirements that keep an action on Bazel's machine.
var localRequirements = []string{"local", "no-remote", "no-remote-exec"}

// staysLocal returns the execution requirements that keep an action on Bazel's machine. They need not be tags of the
// user, because a library's rule may set them.
func (a *action) staysLocal() []string {
	return slices.DeleteFunc(slices.Clone(a.requirements), func(r string) bool { return !slices.Contains(localRequirements, r) })
}

// remoteFlags returns the flags of Bazel that send some actions to the farm. Older versions take only one --modify_execution_info.
func remoteFlags(local []*action) (flags []string) {
	var changes []string
	for _, a := range local {
		mnemonic := strings.TrimSuffix(a.mnemonic, "ActionTemplate") // the commands of a template have the shorter name
		flags = append(flags, fmt.Sprintf("--strategy=%s=remote", mnemonic))
		for _, requirement := range a.staysLocal() {
			changes = append(changes, mnemonic+"=-"+requirement)
		}
	}
	if changes != nil {
		flags = append(flags, "--modify_execution_info="+strings.Join(sortedSet(changes), ","))
	}
	return sortedSet(flags)
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
