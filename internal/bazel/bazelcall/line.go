// Package bazelcall runs the bazel program in the PATH for gavel bazel. It runs the build, reads the build's events,
// sends them to its web page, queries what the build has made, and repeats parts of it. It does not check the results.
// It adds no flag that changes Bazel's configuration, so that Bazel keeps its analysis cache, and it puts no secret of
// an rc file on a command line.
package bazelcall

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/pflag"
)

// Line is a command line of Bazel.
type Line struct {
	Startup []string
	Command string // empty if the startup options ask for something, as --version does
	Rest    []string
}

// The commands of Bazel that gavel checks, and those that build nothing. It refuses any other word, such as mobile-install or a
// wrapper's own command, because its status 0 would vouch for unchecked files.
var (
	building    = []string{"build", "test", "run", "coverage"}
	notBuilding = []string{
		"analyze-profile", "aquery", "canonicalize-flags", "clean", "config", "cquery", "dump", "fetch", "help", "info", "license", "mod", "query",
		"shutdown", "sync", "vendor", "version",
	}
)

// Builds reports whether the command builds targets.
func (l Line) Builds() bool { return slices.Contains(building, l.Command) }

func (l Line) runsTests() bool { return l.Command == "test" || l.Command == "coverage" }

// Split separates the arguments of gavel bazel into gavel's flags, which own defines, and Bazel's command line. Other
// flags before Bazel's command are its startup options. The command may be missing if the arguments ask for help or for
// Bazel's version.
func Split(args []string, own *pflag.FlagSet) (gavels []string, l Line, _ error) {
	for len(args) > 0 {
		word := args[0]
		args = args[1:]
		name, _, hasValue := strings.Cut(strings.TrimPrefix(word, "--"), "=")
		flag := own.Lookup(name)
		switch {
		case slices.Contains(building, word), slices.Contains(notBuilding, word):
			l.Command = word
			l.Rest = args
			return gavels, l, nil
		case word == "-h", word == "--help":
			return []string{word}, l, nil
		case !strings.HasPrefix(word, "-") && len(l.Startup) > 0:
			return nil, l, fmt.Errorf("%q is no command that gavel can check. Gavel took %s for a startup option of Bazel, whose value follows an equals sign. Only --farm names the farm", word, l.Startup[len(l.Startup)-1])
		case !strings.HasPrefix(word, "-"):
			return nil, l, fmt.Errorf("%q is no command that gavel can check: it takes build, test, run, coverage, and Bazel's commands that build nothing", word)
		case flag != nil:
			gavels = append(gavels, word)
			if !hasValue && flag.NoOptDefVal == "" && len(args) > 0 {
				gavels = append(gavels, args[0])
				args = args[1:]
			}
		case !hasValue && len(args) > 0 && slices.Contains(startupValues, name):
			l.Startup = append(l.Startup, word+"="+args[0])
			args = args[1:]
		default:
			l.Startup = append(l.Startup, word)
		}
	}
	if slices.Contains(l.Startup, "--version") {
		return gavels, l, nil
	}
	return nil, l, errors.New("the command for Bazel is missing, as in `gavel bazel test //...`")
}

// startupValues are Bazel's startup options whose value may be the next argument.
var startupValues = []string{
	"bazelrc", "connect_timeout_secs", "digest_function", "failure_detail_out", "host_jvm_args", "host_jvm_profile", "install_base", "invocation_policy",
	"io_nice_level", "local_startup_timeout_secs", "macos_qos_class", "max_idle_secs", "output_base", "output_user_root", "server_javabase", "server_jvm_out",
}

// arguments returns Bazel's arguments. The user's flags override the defaults, and the forced flags override both.
func (l Line) arguments(defaults, forced []string) []string {
	end := slices.Index(l.Rest, "--") // only targets follow, or the arguments of the program to run
	if end < 0 {
		end = len(l.Rest)
	}
	return slices.Concat(l.Startup, []string{l.Command}, defaults, l.Rest[:end], forced, l.Rest[end:])
}
