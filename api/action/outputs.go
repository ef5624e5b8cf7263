package action

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/raftfsm/build"
)

const (
	// maxForeignOutputs is how many outputs the sandbox takes. A command may name each in two lists.
	maxForeignOutputs = 125_000
	// maxPlainOutputs is the same for an action without an annex.
	maxPlainOutputs = 10_000
)

// NeedsRules9 ends the refusal of an action that only a farm with annexes builds.
const NeedsRules9 = "that needs rules 9, which the farm's admin turns on with `gavel cluster rules newest`"

// asked is how a client asked for the outputs of an annexed action. The farm's action does not hold it, so clients that
// spell the same outputs differently get the same build.
type asked struct {
	outputs     []askedOutput // sorted by spelled
	directories bool          // it wants Directory messages beside each Tree
}

// askedOutput is one output of a client.
type askedOutput struct {
	spelled string // by the client
	path    string // among the action's Outputs
	in      lists
}

// lists says which of a command's lists have an output.
type lists uint8

const (
	inPaths lists = 1 << iota
	inFiles
	inDirectories
)

// declare sets the outputs of a client's command. WorkDir and Annexed are set.
func (a *Action) declare(c *repb.Command) error {
	outputs := declared(c)
	// Any output below a working directory may be or hold a link that leads above it. Results are trees, and no link
	// may leave a tree.
	a.OutputsAtRoot = a.Annexed && a.WorkDir != "" && len(outputs) > 0
	a.Outputs = nil
	for i := range outputs {
		o := &outputs[i]
		o.path = path.Clean(o.spelled)
		whole := path.Join(a.WorkDir, o.path)
		switch {
		case path.IsAbs(o.path):
			return fmt.Errorf("output path %q is absolute: name it relative to the working directory", o.spelled)
		case climbs(whole):
			return fmt.Errorf("output path %q is not a clean relative path: it leads out of the input root", o.spelled)
		case !a.Annexed && (o.path == "." || climbs(o.path)):
			return fmt.Errorf("output path %q does not lie below the working directory; %s", o.spelled, NeedsRules9)
		case a.OutputsAtRoot || whole == ".":
			a.OutputsAtRoot, o.path = true, whole
		}
		a.Outputs = append(a.Outputs, o.path)
	}
	slices.Sort(a.Outputs)
	switch a.Outputs = slices.Compact(a.Outputs); {
	case len(a.Outputs) > maxForeignOutputs:
		return fmt.Errorf("%d declared outputs, at most %d: declare their directory instead", len(a.Outputs), maxForeignOutputs)
	case a.Annexed:
		format := c.OutputDirectoryFormat
		a.asked = &asked{outputs, format == repb.Command_DIRECTORY_ONLY || format == repb.Command_TREE_AND_DIRECTORY}
	case len(a.Outputs) > maxPlainOutputs:
		return fmt.Errorf("%d declared outputs, more than %d; %s", len(a.Outputs), maxPlainOutputs, NeedsRules9)
	case proto.Size(c) > cas.MaxCommandBytes:
		return fmt.Errorf("the command has more than %d bytes; %s", cas.MaxCommandBytes, NeedsRules9)
	}
	return nil
}

// climbs returns whether a clean path leads above its beginning.
func climbs(p string) bool { return p == ".." || strings.HasPrefix(p, "../") }

// declared returns the outputs of a command, which clients name in one list or, before REAPI 2.1, in two. Some send
// all three, and the old ones then only say what the client expects at a link.
func declared(c *repb.Command) []askedOutput {
	in := make(map[string]lists, len(c.OutputPaths))
	//lint:ignore SA1019 clients of REAPI 2.0 have two lists
	for list, paths := range map[lists][]string{inPaths: c.OutputPaths, inFiles: c.GetOutputFiles(), inDirectories: c.GetOutputDirectories()} {
		for _, p := range paths {
			in[p] |= list
		}
	}
	outputs := make([]askedOutput, 0, len(in))
	for p, lists := range in {
		if lists&inPaths != 0 || len(c.OutputPaths) == 0 {
			outputs = append(outputs, askedOutput{spelled: p, in: lists})
		}
	}
	slices.SortFunc(outputs, func(a, b askedOutput) int { return strings.Compare(a.spelled, b.spelled) })
	return outputs
}

// OutputBase returns the directory to which Outputs are relative; "" is the input root.
func (a *Action) OutputBase() string {
	if a.OutputsAtRoot {
		return ""
	}
	return a.WorkDir
}

func (a *Action) checkOutputs() error {
	if a.OutputsAtRoot && a.Anew {
		return errors.New("outputs at the input root cannot be made anew")
	}
	for i, p := range a.Outputs {
		everything := p == "." && a.OutputsAtRoot
		if !everything && (!build.CleanPath(p) || !build.CleanPath(path.Join(a.OutputBase(), p))) {
			return fmt.Errorf("output path %q is not a clean relative path", p)
		}
		if i > 0 && a.Outputs[i-1] >= p {
			return fmt.Errorf("output path %q is out of order or given twice", p)
		}
	}
	return nil
}
