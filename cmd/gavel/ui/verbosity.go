package ui

import (
	"context"
	"io"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
)

// Voice holds the flags --verbose, --quiet and --web, which control how a command shows its builds.
type Voice struct {
	Verbose, Quiet, Web bool

	asked *cli.Terminal // for the link of --web, also with --quiet
}

// AddVerbose adds -v.
func (v *Voice) AddVerbose(c *cobra.Command) {
	c.Flags().BoolVarP(&v.Verbose, "verbose", "v", false, "show each step on the farm; a terminal then gets the whole report in place of the command's output")
}

// AddFlags adds -v and -q to c. It wraps c.RunE, which must already be set.
func (v *Voice) AddFlags(c *cobra.Command) {
	v.AddVerbose(c)
	c.Flags().BoolVarP(&v.Quiet, "quiet", "q", false, "print only errors of usage and what another flag asks for; the exit status is the result")
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if v.Verbose && v.Quiet {
			return cli.Usage("--verbose and --quiet cannot be used together")
		}
		err := run(c, args)
		if err != nil && v.Quiet && cli.StatusOf(err) != client.ExitUsage {
			return &cli.Exit{Code: cli.StatusOf(err)}
		}
		return err
	}
}

// Terminal returns the terminal for a command, which discards output under --quiet. If data is true, the result is
// meant for a program, and is printed even under --quiet.
func (v *Voice) Terminal(c *cobra.Command, data bool) *cli.Terminal {
	v.asked = cli.NewTerminal(c)
	switch {
	case !v.Quiet:
		return v.asked
	case data:
		return &cli.Terminal{Out: v.asked.Out, Err: io.Discard}
	}
	return &cli.Terminal{Out: io.Discard, Err: io.Discard}
}

// Brief reports whether to show the build's output and a short summary, instead of each step and the full report.
func (v *Voice) Brief(term *cli.Terminal, asJSON bool) bool {
	return !v.Verbose && !asJSON && cli.IsTerminal(term.Out)
}

// Logged reports whether standard error gets the command's output in blocks, as in the log of a CI job.
func (v *Voice) Logged(term *cli.Terminal) bool { return !v.Quiet && !cli.IsTerminal(term.Out) }

// Steps reports whether each step of a build on the farm is printed, which is the case with --verbose or --json.
func (v *Voice) Steps(asJSON bool) bool { return v.Verbose || asJSON }

// Show opens a page of the farm if --web asks for that. Without a browser it prints the link.
func (v *Voice) Show(ctx context.Context, f *client.Farm, path string) {
	if !v.Web {
		return
	}
	if link, err := Open(ctx, f, v.asked, path, v.asked.Err); err != nil {
		v.asked.Say("--web: %v", err)
	} else if link != "" {
		v.asked.Say("no browser could be started. The page is %s", link)
	}
}
