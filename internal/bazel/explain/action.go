// Package explain compares actions of the Remote Execution API, and traces why the actions of an invocation ran again.
// It only reads blobs, and never decides who may see them. Its work is bounded, and an answer that a limit or a
// missing blob has cut short says so.
package explain

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/api/action"
	"gavel/api/storedaction"
	"gavel/cas"
)

// The kinds of a Change.
const (
	File     = "file"
	Argument = "argument"
	Variable = "variable"
	Property = "property" // of the platform
	Output   = "output"
	Setting  = "setting"
)

// These are the values of Change.How. They say in which way a file, argument or setting differs between two actions.
const (
	Changed   = "changed"
	Added     = "added"
	Removed   = "removed"
	Reordered = "reordered"
)

// Change is one difference between two actions. gavelv1.Change describes the fields.
type Change struct {
	Kind, Name, How string
	Before, After   string
	Withheld        bool
}

// Action is an action as its client or the farm wrote it.
type Action struct {
	Digest, Command, Inputs cas.Digest

	from                            storedaction.Reader // has the inputs
	argv                            []string
	outputs                         []string // relative to the input root
	variables, properties, settings map[string][]string
	uncacheable                     bool
}

// Read reads an action and its command.
func Read(ctx context.Context, from storedaction.Reader, d cas.Digest) (*Action, error) {
	raw, err := read(ctx, from, d, cas.MaxActionBytes)
	if err != nil {
		return nil, err
	}
	named, err := action.CommandDigest(raw)
	if err != nil {
		return nil, err
	}
	command, err := read(ctx, from, named, cas.MaxWideCommandBytes)
	if err != nil {
		return nil, err
	}
	return Decode(from, raw, command)
}

func read(ctx context.Context, from storedaction.Reader, d cas.Digest, limit int64) ([]byte, error) {
	switch {
	case ctx.Err() != nil:
		return nil, ctx.Err()
	case d.Size > limit:
		return nil, fmt.Errorf("blob %s: %w", d, cas.ErrTooLarge)
	case d == cas.Empty:
		return nil, nil
	}
	return from.Read(ctx, d)
}

// Decode decodes an action and its command. from is the store from which the action's inputs are read later.
func Decode(from storedaction.Reader, raw, command []byte) (*Action, error) {
	var m repb.Action
	var c repb.Command
	if err := errors.Join(cas.Unmarshal(raw, &m), cas.Unmarshal(command, &c)); err != nil {
		return nil, fmt.Errorf("decoding an action: %w", err)
	}
	inputs, err := cas.FromProto(m.InputRootDigest)
	if err != nil {
		return nil, fmt.Errorf("decoding an action's input root: %w", err)
	}
	a := &Action{
		Digest: cas.Of(raw), Command: cas.Of(command), Inputs: inputs, from: from, argv: c.Arguments, uncacheable: m.DoNotCache,
		variables: map[string][]string{}, properties: map[string][]string{},
		settings: map[string][]string{
			"working directory": {path.Clean(c.WorkingDirectory)}, "time limit": {m.Timeout.AsDuration().String()},
			"salt": {fmt.Sprintf("%x", m.Salt)},
		},
	}
	for _, v := range c.EnvironmentVariables {
		a.variables[v.Name] = append(a.variables[v.Name], v.Value)
	}
	platform, outputs := m.Platform, c.OutputPaths
	if platform == nil {
		//lint:ignore SA1019 clients of REAPI 2.0 put it here
		platform = c.GetPlatform()
	}
	for _, p := range platform.GetProperties() {
		a.properties[p.Name] = append(a.properties[p.Name], p.Value)
	}
	if len(outputs) == 0 {
		//lint:ignore SA1019 clients of REAPI 2.0 have two lists
		outputs = slices.Concat(c.GetOutputFiles(), c.GetOutputDirectories())
	}
	for _, out := range outputs {
		a.outputs = append(a.outputs, path.Join(c.WorkingDirectory, out))
	}
	slices.Sort(a.outputs)
	return a, nil
}

// Difference is how two actions differ.
type Difference struct {
	Changes []Change // the command first, then the files by their paths, then the side effects
	More    bool     // more files differ than are listed
	Gone    bool     // the store lacks a directory that differs
}

// Comparer compares actions. It remembers the directories that it has compared, because the actions of an invocation
// share them. The zero value is ready, for one goroutine.
type Comparer struct {
	known map[directories]Difference
	work  int
}

// Compare returns how an action differs from an earlier one. do_not_cache is no change: Bazel sets it when it
// runs a failed test again.
func (c *Comparer) Compare(ctx context.Context, before, after *Action) (Difference, error) {
	changes := compareLists(Argument, "", before.argv, after.argv)
	changes = append(changes, compareNamed(Variable, before.variables, after.variables)...)
	changes = append(changes, compareNamed(Property, before.properties, after.properties)...)
	changes = append(changes, compareNamed(Setting, before.settings, after.settings)...)
	for _, out := range without(before.outputs, after.outputs) {
		changes = append(changes, Change{Kind: Output, Name: out, How: Removed})
	}
	for _, out := range without(after.outputs, before.outputs) {
		changes = append(changes, Change{Kind: Output, Name: out, How: Added})
	}
	d, err := walk{c, before.from, after.from}.compare(ctx, directories{"", before.Inputs, after.Inputs})
	d.Changes = withoutGitEffects(append(changes, d.Changes...))
	slices.SortStableFunc(d.Changes, sideEffectsLast)
	if len(d.Changes) == 0 && !d.Gone && before.Digest != after.Digest && before.uncacheable == after.uncacheable {
		d.Changes = []Change{{Kind: Setting, Name: "encoding of the action", How: Changed}}
	}
	return d, err
}

func sideEffectsLast(a, b Change) int {
	return sideEffect(a.Kind, a.Name, a.Before) - sideEffect(b.Kind, b.Name, b.Before)
}

// sideEffect returns 1 for a change that any new commit or edit can cause, and otherwise 0. Such changes are less
// informative than the changed sources. Changed modification times count as side effects: they only encode which
// sources are newer than which build products, so one edit can change many.
func sideEffect(kind, name, before string) int {
	if isGitSetting(kind, name) || comesFromCommit(kind, name) || kind == File && before == oldTime {
		return 1
	}
	return 0
}

func compareNamed(kind string, before, after map[string][]string) (changes []Change) {
	names := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		changes = append(changes, compareLists(kind, name, before[name], after[name])...)
	}
	return changes
}

// compareLists returns the changes between two lists of values. If equally many values were removed and added, it pairs
// them up as changed values.
func compareLists(kind, name string, before, after []string) (changes []Change) {
	if slices.Equal(before, after) {
		return nil
	}
	add := func(how, was, is string) {
		was, is = excerpts(was, is)
		changes = append(changes, Change{Kind: kind, Name: name, How: how, Before: was, After: is})
	}
	removed, added := without(before, after), without(after, before)
	switch {
	case len(removed)+len(added) == 0:
		add(Reordered, "", "")
	case len(removed) == len(added):
		for i := range removed {
			add(Changed, removed[i], added[i])
		}
	default:
		for _, value := range added {
			add(Added, "", value)
		}
		for _, value := range removed {
			add(Removed, value, "")
		}
	}
	return changes
}

// without returns the multiset difference of list and others: each value in others removes one equal value from list.
func without(list, others []string) (rest []string) {
	count := make(map[string]int, len(others))
	for _, value := range others {
		count[value]++
	}
	for _, value := range list {
		if count[value]--; count[value] < 0 {
			rest = append(rest, value)
		}
	}
	return rest
}
