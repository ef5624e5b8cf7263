// Package connect gives a command the flags --farm, --key and --json, its connection to a farm, and the build that an
// argument names. It never connects before the command asks, so a command can refuse its arguments without a farm. It
// closes every connection when the command returns.
package connect

import (
	"context"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
)

// Role selects the key with which a command connects to the farm.
type Role struct {
	KeyFlag func(c *cobra.Command, key *string) // adds --key with its help text
	Dial    func(ctx context.Context, farm, key string) (*client.Farm, error)
}

var (
	// Requester uses the user's own key, or that of the farm's requester.
	Requester = Role{cli.KeyFlag, client.ConnectKey}
	// Admin uses the admin's key, unless --key names another.
	Admin = Role{cli.AdminKeyFlag, client.ConnectAdmin}
)

// WithKeyUsage returns the role with another help text for --key.
func (r Role) WithKeyUsage(usage string) Role {
	r.KeyFlag = func(c *cobra.Command, key *string) { c.Flags().StringVar(key, "key", "", usage) }
	return r
}

// NoJSON is passed to Command as jsonUsage for a command that has no --json flag.
const NoJSON = ""

// Call holds the arguments, common flags and connections of one invocation of a command.
type Call struct {
	Command   *cobra.Command
	Args      []string
	Term      *cli.Terminal
	Farm, Key string // the values of --farm and --key
	JSON      bool
	Role      Role // a command may change it before Connect
	opened    []*client.Farm
}

// Run is the function that implements a command.
type Run func(ctx context.Context, call *Call) error

// Command adds the flags --farm and --key to c, sets run as its implementation, and returns c. It also adds --json,
// unless jsonUsage is NoJSON.
func Command(c *cobra.Command, role Role, jsonUsage string, run Run) *cobra.Command {
	cli.FarmFlag(c, new(string))
	if jsonUsage != NoJSON {
		c.Flags().Bool("json", false, jsonUsage)
	}
	return Subcommand(c, role, run)
}

// Subcommand is like Command, but adds only --key. It is for a command that has --farm and --json as persistent flags,
// its own or a parent's.
func Subcommand(c *cobra.Command, role Role, run Run) *cobra.Command {
	var key string
	role.KeyFlag(c, &key)
	c.RunE = cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
		call := &Call{Command: c, Args: args, Term: cli.NewTerminal(c), Farm: c.Flag("farm").Value.String(), Key: key, Role: role}
		call.JSON, _ = c.Flags().GetBool("json") // false without the flag
		defer func() {
			for _, f := range call.opened {
				f.Close()
			}
		}()
		return run(ctx, call)
	})
	return c
}

// Connect connects to the farm. The connection lasts until the command returns.
func (call *Call) Connect(ctx context.Context) (*client.Farm, error) {
	return call.Keep(call.Role.Dial(ctx, call.Farm, call.Key))
}

// Keep registers a connection that the command has opened itself, so that it is closed when the command returns. It
// returns its arguments unchanged.
func (call *Call) Keep(f *client.Farm, err error) (*client.Farm, error) {
	if err == nil {
		call.opened = append(call.opened, f)
	}
	return f, err
}

// First returns a Run that connects to the farm and then calls run.
func First(run func(ctx context.Context, f *client.Farm, call *Call) error) Run {
	return func(ctx context.Context, call *Call) error {
		f, err := call.Connect(ctx)
		if err != nil {
			return err
		}
		return run(ctx, f, call)
	}
}
