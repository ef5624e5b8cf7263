// Package bazelcall runs the bazel program in the PATH for gavel bazel. It runs the build, reads the build's events,
// and queries the build's action graph. It does not check the results. It adds no flag that changes Bazel's
// configuration, so that Bazel keeps its analysis cache.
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
	Command string // build or test
	Rest    []string
}

var commands = []string{"build", "test"}

// Split separates the arguments of gavel bazel into gavel's flags, which own defines, and Bazel's command line. Other
// flags before the word build or test are Bazel's startup options. That word may be missing if the arguments ask for
// help.
func Split(args []string, own *pflag.FlagSet) (gavels []string, l Line, _ error) {
	for len(args) > 0 {
		word := args[0]
		args = args[1:]
		name, _, hasValue := strings.Cut(strings.TrimPrefix(word, "--"), "=")
		flag := own.Lookup(name)
		switch {
		case slices.Contains(commands, word):
			l.Command = word
			l.Rest = args
			return gavels, l, nil
		case word == "-h", word == "--help":
			return []string{word}, l, nil
		case !strings.HasPrefix(word, "-") && len(l.Startup) > 0:
			return nil, l, fmt.Errorf("%q is neither build nor test. Gavel took %s for a startup option of Bazel, whose value follows an equals sign. Only --farm names the farm", word, l.Startup[len(l.Startup)-1])
		case !strings.HasPrefix(word, "-"):
			return nil, l, fmt.Errorf("%q is neither build nor test. Other commands need no farm: after gavel bazel build, bazel run uses the checked files", word)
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
	return nil, l, errors.New("build or test is missing, as in `gavel bazel test //...`")
}

// startupValues are Bazel's startup options whose value may be the next argument.
var startupValues = []string{
	"bazelrc", "connect_timeout_secs", "digest_function", "failure_detail_out", "host_jvm_args", "host_jvm_profile", "install_base", "invocation_policy",
	"io_nice_level", "local_startup_timeout_secs", "macos_qos_class", "max_idle_secs", "output_base", "output_user_root", "server_javabase", "server_jvm_out",
}

// arguments returns Bazel's arguments. The user's flags override the defaults, and the forced flags override both.
func (l Line) arguments(defaults, forced []string) []string {
	end := slices.Index(l.Rest, "--") // only targets follow
	if end < 0 {
		end = len(l.Rest)
	}
	return slices.Concat(l.Startup, []string{l.Command}, defaults, l.Rest[:end], forced, l.Rest[end:])
}
