package bazel

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/builds"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
	"gavel/internal/display/words"
)

// FlakyCommand returns the command gavel flaky.
func FlakyCommand() *cobra.Command {
	return connect.Command(&cobra.Command{
		Use:   "flaky",
		Short: "list builds and actions that do not reproduce",
		Long: `Lists your recent builds and actions whose results differed between machines.
Each is listed once, with the cause that gavel diff finds. A flaky test is named
by its target, once for all its runs.

  gavel flaky --farm farm

On the machine of a private farm, Bazel builds as the account local: add
--key farm/keys/local to list its actions.

Exit status:
  0  all results were equal
  1  it lists something`,
		Args: cli.Wants(),
	}, connect.Requester, "print JSON", connect.First(flaky))
}

func flaky(ctx context.Context, farm *client.Farm, call *connect.Call) error {
	found, err := farm.Flaky(ctx, new(builds.DiffFlags).Options())
	if err != nil {
		return cli.Refused(err)
	}
	if call.JSON {
		if err := call.Term.JSON(found); err != nil {
			return err
		}
	} else {
		show(call.Term, found, connectionFlags(call.Farm, call.Key))
	}
	local := filepath.Join(string(farm.Dir), "keys", "local")
	if len(found) == 0 && call.Key == "" && !call.JSON {
		if _, err := os.Stat(local); err == nil {
			call.Term.Say("what Bazel built on this machine belongs to another account: gavel flaky%s", connectionFlags(call.Farm, local))
		}
	}
	if len(found) > 0 {
		return &cli.Exit{Code: client.ExitFailed}
	}
	return nil
}

func show(term *cli.Terminal, found []*client.Flaky, flags string) {
	if len(found) == 0 {
		term.Print("all results of your newest builds were equal")
	}
	t := ui.NewTable("build", "output or test", "why it differs", "builds")
	t.Columns[1].Cut = true
	for _, x := range found {
		name, why := describeFlaky(x)
		if cli.IsTerminal(term.Out) {
			t.Row(client.ShortID(x.Build), name, why, x.Builds)
			continue
		}
		remark := x.Verdict
		if x.Test { // for a test that depends on chance, the verdict does too
			remark = "in " + words.Count(x.Builds, "build")
		} else if x.Builds > 1 {
			remark += fmt.Sprintf(", in %d builds", x.Builds)
		}
		term.Print("%s  %s: %s (%s)", client.ShortID(x.Build), name, why, remark)
	}
	if cli.IsTerminal(term.Out) {
		_ = t.Print(term) // as for every line, a terminal's errors are ignored
	}
	if len(found) > 0 {
		term.Say("gavel diff %s%s shows the differences. These are past builds, so they stay in the list after a repair", client.ShortID(found[0].Build), flags)
	}
}

// describeFlaky returns a display name for a flaky build or action, and the reason why its results differ.
func describeFlaky(x *client.Flaky) (name, why string) {
	switch {
	case x.Target != "":
		name = x.Target
	case len(x.Outputs) > 0 && !x.Test:
		name = words.First(x.Outputs)
	case len(x.Command) > 0:
		name = words.First(x.Command)
	default:
		name = "a command that the farm no longer has"
	}
	switch {
	case x.Test && x.Convicted:
		return name, "a worker was convicted for this test's exit status"
	case x.Test:
		return name, "flaky test"
	case len(x.Causes) == 0:
		return name, "its results cannot be compared any more"
	}
	causes := make([]string, len(x.Causes))
	for i, c := range x.Causes {
		causes[i] = string(c)
	}
	return name, strings.Join(causes, ", ")
}
