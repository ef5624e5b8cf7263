package action

import (
	"fmt"
	"path"
	"slices"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/raftfsm/build"
)

// maxForeignOutputs is how many outputs the sandbox takes.
const maxForeignOutputs = 10_000

// declare sets the outputs of a client's command. WorkDir and Annexed are set.
func (a *Action) declare(c *repb.Command) error {
	if a.Outputs = declared(c); len(a.Outputs) > maxForeignOutputs {
		return fmt.Errorf("%d declared outputs, at most %d: declare their directory instead", len(a.Outputs), maxForeignOutputs)
	}
	return nil
}

// declared returns the outputs of a command, which clients name in one list or, before REAPI 2.1,
// in two.
func declared(c *repb.Command) []string {
	outputs := slices.Clone(c.OutputPaths)
	if len(outputs) == 0 {
		//lint:ignore SA1019 clients of REAPI 2.0 have two lists
		outputs = slices.Concat(c.GetOutputFiles(), c.GetOutputDirectories())
	}
	for i := range outputs {
		outputs[i] = path.Clean(outputs[i])
	}
	slices.Sort(outputs)
	return slices.Compact(outputs)
}

func (a *Action) checkOutputs() error {
	for i, p := range a.Outputs {
		// A path out of the working directory stays inside the tree or is refused.
		if !build.CleanPath(p) || !build.CleanPath(path.Join(a.WorkDir, p)) {
			return fmt.Errorf("output path %q is not a clean relative path", p)
		}
		if i > 0 && a.Outputs[i-1] >= p {
			return fmt.Errorf("output path %q is out of order or given twice", p)
		}
	}
	return nil
}
