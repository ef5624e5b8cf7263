package bazelcall

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"gavel/api/client"
	"gavel/internal/bazel/resultcheck"
)

// Bazel's events leave out each output group whose name begins with an underscore. Such groups have a program's executable and
// runfiles, the data of a filegroup, and the outputs of validations. bazel cquery can list them.

const validationGroup = "_validation"

// hiddenGroups returns the hidden output groups that the build has built.
func (e *Events) hiddenGroups() []string {
	groups := map[string]bool{}
	var chosen []string
	for _, list := range valuesOf(e.options, "output_groups") {
		chosen = append(chosen, strings.FieldsFunc(list, func(r rune) bool { return r == ',' })...)
	}
	replacesDefaults := func(name string) bool { return name[0] != '+' && name[0] != '-' }
	groups[resultcheck.RunfilesGroup] = !slices.ContainsFunc(chosen, replacesDefaults)
	for _, name := range chosen {
		groups[strings.TrimLeft(name, "+-")] = name[0] != '-'
	}
	if !e.isOff("run_validations") && !e.isOff("experimental_run_validations") {
		groups[validationGroup] = true
	}
	maps.DeleteFunc(groups, func(name string, built bool) bool { return !built || !strings.HasPrefix(name, "_") })
	return slices.Sorted(maps.Keys(groups))
}

// listGroups is the program with which bazel cquery prints a target. It prints "." and the label, and then "=" and the name of each
// group, followed by the group's paths. It prints "?" in place of "." if Bazel tells no providers. Bazel stops a program after
// 500,000 steps, so this one does little for each file.
const listGroups = `
def format(target):
    known = providers(target)
    if known == None:
        return "? " + str(target.label)
    lines = [". " + str(target.label)]
    groups = known.get("OutputGroupInfo")
    for name in [%s]:
        if groups != None and name in groups:
            lines += ["= " + name] + [f.path for f in groups[name].to_list()]
    return "\n".join(lines)
`

// hiddenOutputs returns the files of the hidden output groups that the build has built.
func (b *Bazel) hiddenOutputs(ctx context.Context, e *Events) ([]client.BazelOutput, error) {
	targets := slices.Sorted(maps.Keys(e.Run.Configurations))
	listed, err := b.queryGroups(ctx, e, targets)
	if err != nil {
		return nil, err
	}
	// Bazel 4 tells no providers of an alias, but prints the label of the actual target. A file has no providers, and its own label.
	actual := slices.DeleteFunc(listed.unknown, func(label string) bool { return !b.isOld || e.Run.Configurations[label] != "" })
	behind, err := b.queryGroups(ctx, e, slices.Compact(slices.Sorted(slices.Values(actual))))
	return append(listed.outputs, behind.outputs...), err
}

func (b *Bazel) queryGroups(ctx context.Context, e *Events, targets []string) (none groupList, _ error) {
	var groups []string
	for _, name := range e.hiddenGroups() {
		groups = append(groups, strconv.Quote(name))
	}
	if len(groups) == 0 || len(targets) == 0 {
		return none, nil
	}
	program := filepath.Join(b.Dir, "groups.cquery")
	if err := os.WriteFile(program, fmt.Appendf(nil, listGroups, strings.Join(groups, ", ")), 0o600); err != nil {
		return none, err
	}
	printed, err := b.ask(ctx, e, query{
		command: "cquery", flags: []string{"--output=starlark", "--starlark:expr=", "--starlark:file=" + program},
		expression: slices.Concat([]string{"config("}, setOf(targets), []string{", target)"}), // a target may also be a tool of another
	})
	if err != nil {
		return none, err
	}
	return readGroups(printed, len(targets))
}

// groupList is the output of listGroups.
type groupList struct {
	outputs []client.BazelOutput // without sources
	unknown []string             // the labels that have no providers
}

// readGroups reads the output of listGroups for a number of targets. Bazel skips a target for which that program fails.
func readGroups(printed []byte, targets int) (list groupList, _ error) {
	described, group := 0, ""
	seen := map[client.BazelOutput]bool{}
	for raw := range bytes.Lines(printed) {
		line := resultcheck.FromBazel(strings.TrimRight(string(raw), "\r\n"))
		output := client.BazelOutput{Path: line, Group: group}
		switch mark, rest, _ := strings.Cut(line, " "); {
		case mark == ".":
			described++
		case mark == "?":
			described++
			list.unknown = append(list.unknown, rest)
		case mark == "=":
			group = rest
		case strings.HasPrefix(line, "bazel-out/") && !seen[output]:
			seen[output] = true
			list.outputs = append(list.outputs, output)
		}
	}
	if described < targets {
		return list, fmt.Errorf("bazel cquery has described only %d of %d targets. It skips one with more than some 100,000 hidden files", described, targets)
	}
	return list, nil
}
