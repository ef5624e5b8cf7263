package gate

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"gavel/internal/proof/lineage"
)

// This file explains the outputs that no step of the farm made, and says how to send their actions to the farm.

// asCopy returns the way of a copy that Bazel made locally, or nil. The copy must have the bytes of the action's input. Only known copying
// actions count: any other command may be there to remove something, and skipping it leaves the input's bytes too.
func (d *descent) asCopy(n *node) *way {
	if !n.action.copies() || len(n.action.outputs) != 1 {
		return nil
	}
	original := originalOf(n.action)
	if original == nil {
		return nil
	}
	c := n.content.at(original.path + strings.TrimPrefix(n.path, n.action.outputs[0].path))
	w := &way{copied: true}
	if original.maker != nil {
		w.need(d.input(c, reading{past: n.past}))
	} else if there := d.Shipment.disk.content(c.path); !n.past && (there == nil || there.sum() != c.sum()) {
		return nil
	}
	if !w.fresh() {
		return nil
	}
	return w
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

// findPathMapping marks the nodes without a step whose content the farm has made under Bazel's path mapping.
func (d *descent) findPathMapping(ctx context.Context, nodes []*node) error {
	asked := map[lineage.Output]*node{}
	var names []lineage.Output
	for _, n := range nodes {
		for _, name := range n.names() {
			name.Path = pathMapped(name.Path)
			if len(n.ways) == 0 {
				asked[name] = n
				names = append(names, name)
			}
		}
	}
	if len(names) == 0 {
		return nil
	}
	found, err := d.farm.Makers(ctx, names)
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

// staysLocal returns the requirements that keep an action on Bazel's machine. A library's rule may set them, so they need not be tags.
func (a *action) staysLocal() []string {
	return slices.DeleteFunc(slices.Clone(a.requirements), func(r string) bool { return !slices.Contains(localRequirements, r) })
}

// remoteFlags returns the flags of Bazel that send some actions to the farm. Older versions take only one --modify_execution_info.
func remoteFlags(local []*action) (flags []string) {
	var changes []string
	for _, a := range local {
		flags = append(flags, fmt.Sprintf("--strategy=%s=remote", a.mnemonic))
		for _, requirement := range a.staysLocal() {
			changes = append(changes, a.mnemonic+"=-"+requirement)
		}
	}
	if changes != nil {
		flags = append(flags, "--modify_execution_info="+strings.Join(sortedSet(changes), ","))
	}
	return sortedSet(flags)
}

func sortedSet(list []string) []string { return slices.Compact(slices.Sorted(slices.Values(list))) }

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }
