//go:build !unix

package bazelcall

import "context"

// startScript runs the script with the user's terminal, and returns its exit status.
func (b *Bazel) startScript(ctx context.Context) (status int, _ error) {
	return call(ctx, b.scriptFile(), nil, b.Stdin, b.Stdout, b.Stderr)
}

// terminalSignalsAll reports that Ctrl-C reaches Bazel too, as it reaches each process of a console.
func terminalSignalsAll() bool { return true }
