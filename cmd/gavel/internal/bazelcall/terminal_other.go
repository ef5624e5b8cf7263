//go:build !unix

package bazelcall

// terminalSignalsAll reports that Ctrl-C reaches Bazel too, as it reaches each process of a console.
func terminalSignalsAll() bool { return true }
