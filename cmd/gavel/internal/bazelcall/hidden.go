package bazelcall

import (
	"context"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"gavel/api/client"
	"gavel/internal/proof/gate"
)

// Bazel's events leave out each output group whose name begins with an underscore. Such groups have a program's executable and
// runfiles, the data of a filegroup, and the outputs of validations. bazel cquery can list them.

const (
	runfilesGroup   = "_hidden_top_level_INTERNAL_"
	validationGroup = "_validation"
)

// hiddenGroups returns the hidden output groups that the build has built.
func (e *Events) hiddenGroups() []string {
	groups := map[string]bool{}
	var chosen []string
	for _, list := range valuesOf(e.options, "output_groups") {
		chosen = append(chosen, strings.FieldsFunc(list, func(r rune) bool { return r == ',' })...)
	}
	replacesDefaults := func(name string) bool { return name[0] != '+' && name[0] != '-' }
	groups[runfilesGroup] = !slices.ContainsFunc(chosen, replacesDefaults)
	for _, name := range chosen {
		groups[strings.TrimLeft(name, "+-")] = name[0] != '-'
	}
	if !e.isOff("run_validations") && !e.isOff("experimental_run_validations") {
		groups[validationGroup] = true
	}
	maps.DeleteFunc(groups, func(name string, built bool) bool { return !built || !strings.HasPrefix(name, "_") })
	return slices.Sorted(maps.Keys(groups))
}

// listGroups is the program with which bazel cquery prints a target. It prints a line with a full stop for the target, and then the
// group and the path of each generated file.
const listGroups = `
def format(target):
    groups = (providers(target) or {}).get("OutputGroupInfo")
    lines = ["."]
    for name in [%s]:
        if groups != None and name in groups:
            lines += [name + "\t" + f.path for f in groups[name].to_list() if not f.is_source]
    return "\n".join(lines)
`

// hiddenOutputs returns the files of the hidden output groups that the build has built.
func (b *Bazel) hiddenOutputs(ctx context.Context, e *Events) ([]client.BazelOutput, error) {
	var groups []string
	for _, name := range e.hiddenGroups() {
		groups = append(groups, strconv.Quote(name))
	}
	targets := slices.Sorted(maps.Keys(e.Run.Configurations))
	if len(groups) == 0 || len(targets) == 0 {
		return nil, nil
	}
	program := filepath.Join(b.Dir, "groups.cquery")
	if err := os.WriteFile(program, fmt.Appendf(nil, listGroups, strings.Join(groups, ", ")), 0o600); err != nil {
		return nil, err
	}
	printed, err := b.ask(ctx, e, query{
		command: "cquery", flags: []string{"--output=starlark", "--starlark:expr=", "--starlark:file=" + program},
		expression: slices.Concat([]string{"config("}, setOf(targets), []string{", target)"}), // a target may also be a tool of another
	})
	if err != nil {
		return nil, err
	}
	return readGroups(string(printed), len(targets))
}

// readGroups reads the output of listGroups for a number of targets. Bazel skips a target for which that program fails.
func readGroups(printed string, targets int) (outputs []client.BazelOutput, _ error) {
	described := 0
	seen := map[string]bool{}
	for line := range strings.Lines(printed) {
		line = strings.TrimRight(line, "\r\n")
		group, name, isFile := strings.Cut(line, "\t")
		switch {
		case line == ".":
			described++
		case isFile && !seen[line]:
			seen[line] = true
			outputs = append(outputs, client.BazelOutput{Path: gate.FromBazel(name), Group: group})
		}
	}
	if described < targets {
		return nil, fmt.Errorf("bazel cquery has described only %d of %d targets", described, targets)
	}
	return outputs, nil
}
