package action

import (
	"path"
	"slices"
	"strings"

	"gavel/verify/attest"
)

// runsTest reports whether a client's action runs a test. It recognises a test by the variables, arguments
// and outputs that each client uses only for tests. The request's metadata is not used, because it is neither
// signed nor cached with the action.
func (a *Action) runsTest() bool {
	env := func(name string) string {
		if i := slices.IndexFunc(a.Env, func(v attest.EnvVar) bool { return v.Name == name }); i >= 0 {
			return a.Env[i].Value
		}
		return ""
	}
	leaves := func(file string) bool {
		return file != "" && slices.ContainsFunc(a.Outputs, func(o string) bool { return path.Base(o) == path.Base(file) })
	}
	switch {
	case env("TEST_SRCDIR") != "" && env("TEST_TMPDIR") != "": // Bazel
		return len(a.Outputs) == 0 || leaves(env("XML_OUTPUT_FILE")) || leaves("test.xml") || leaves(env("COVERAGE_OUTPUT_FILE"))
	case env("TEST_DIR") != "" && env("RESULTS_FILE") != "": // Please
		return true
	case env("PANTS_CACHE_KEY_EXECUTION_STRATEGY") != "":
		return env("SHUNIT_COLOR") != "" || slices.ContainsFunc(a.Argv, pantsRunner)
	}
	return leaves("result") && leaves("time-start") && leaves("time-stop") // Justbuild
}

// pantsRunner reports whether an argument names one of the test runners of Pants.
func pantsRunner(arg string) bool {
	return arg == "./test_runner" || strings.HasPrefix(arg, "./pytest_runner.pex_") ||
		arg == "org.junit.platform.console.ConsoleLauncher" || arg == "org.scalatest.tools.Runner"
}
