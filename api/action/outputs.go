package action

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/raftfsm/build"
)

// maxForeignOutputs is the largest number of outputs that a client's command may declare. It equals the sandbox's
// limit. The command may list each output twice.
const maxForeignOutputs = 125_000

// askedOutputs records the output paths exactly as a REAPI client wrote them, for an action with an annex.
// These spellings are not encoded in the farm's action, so clients that write the same outputs differently
// get the same build.
type askedOutputs struct {
	outputs     []askedOutput // sorted by the field `spelled`
	directories bool          // the client wants Directory messages in addition to each Tree
}

// askedOutput is one output that a REAPI client has declared.
type askedOutput struct {
	spelled string // the path as the client wrote it
	path    string // the path in the action's Outputs
	in      outputLists
}

// outputLists is a bit set. It says which fields of a REAPI Command name an output: output_paths,
// output_files or output_directories.
type outputLists uint8

const (
	inPaths outputLists = 1 << iota
	inFiles
	inDirectories
)

// setOutputs sets the outputs from a client's command. WorkDir must already be set.
func (a *Action) setOutputs(c *repb.Command) error {
	outputs := declaredOutputs(c)
	// An output may be, or contain, a symlink that points above the working directory. But symlinks must stay
	// inside the result's tree. So if the action has its own working directory, make the output paths
	// relative to the input root.
	a.OutputsAtRoot = a.WorkDir != "" && len(outputs) > 0
	a.Outputs = nil
	for i := range outputs {
		o := &outputs[i]
		o.path = path.Clean(o.spelled)
		whole := path.Join(a.WorkDir, o.path)
		switch {
		case path.IsAbs(o.path):
			return fmt.Errorf("output path %q is absolute: give a path relative to the working directory", o.spelled)
		case escapesDir(whole):
			return fmt.Errorf("output path %q is not a clean relative path: it leads out of the input root", o.spelled)
		case a.OutputsAtRoot || whole == ".":
			a.OutputsAtRoot, o.path = true, whole
		}
		a.Outputs = append(a.Outputs, o.path)
	}
	slices.Sort(a.Outputs)
	if a.Outputs = slices.Compact(a.Outputs); len(a.Outputs) > maxForeignOutputs {
		return fmt.Errorf("the command declares %d outputs, but at most %d are allowed: declare their directory instead", len(a.Outputs), maxForeignOutputs)
	}
	format := c.OutputDirectoryFormat
	a.asked = &askedOutputs{outputs, format == repb.Command_DIRECTORY_ONLY || format == repb.Command_TREE_AND_DIRECTORY}
	return nil
}

// escapesDir reports whether a clean path leads above its starting directory.
func escapesDir(p string) bool { return p == ".." || strings.HasPrefix(p, "../") }

// declaredOutputs returns the outputs that a command declares. Since REAPI 2.1 clients send one list of
// paths; older clients send a list of files and a list of directories. If a client sends all three lists, the
// two old lists only say whether a symlink should point to a file or to a directory.
func declaredOutputs(c *repb.Command) []askedOutput {
	in := make(map[string]outputLists, len(c.OutputPaths))
	//lint:ignore SA1019 clients of REAPI 2.0 have two lists
	for list, paths := range map[outputLists][]string{inPaths: c.OutputPaths, inFiles: c.GetOutputFiles(), inDirectories: c.GetOutputDirectories()} {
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
		return errors.New("an action with outputs at the input root cannot also require its outputs to be recreated")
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
