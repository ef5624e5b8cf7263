package builds

import (
	"context"
	"encoding/hex"
	"fmt"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
	"gavel/internal/display"
	"gavel/internal/display/words"
)

func StatusCommand() *cobra.Command {
	var web bool
	c := connect.Command(&cobra.Command{
		Use:   "status [BUILD | JOB]",
		Short: "show the state or the result of a build, or list your newest",
		Long: `Shows the state of a build, or its result if it has ended. It prints what gavel
submit -v prints at its end.

  gavel status 5f2c91aa --farm farm --json
  gavel status test/gcc --web

` + connect.Help + `

Without an argument, gavel lists your 20 newest builds. On the machine of a
private farm, Bazel builds as the account local: add --key farm/keys/local to
list its builds. With a worker's directory as --farm, it shows that worker's
builds, without their files.

--web logs the browser in as gavel login --web does, so the page has the error
and the log. One coordinator gets your log key for that. A link that is printed
into a pipe, or with CI set, logs nobody in.`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) == 0 {
				return nil
			}
			return cli.Wants(connect.Argument)(c, args)
		},
	}, connect.Requester, "print what submit --json prints, or a list of builds", func(ctx context.Context, call *connect.Call) error {
		switch {
		case web && call.JSON:
			return cli.Usage("--web and --json cannot be used together")
		case web:
			return openPage(ctx, call)
		case len(call.Args) == 0:
			return listBuilds(ctx, call)
		}
		return connect.OnBuild(ctx, call, func(f *client.Farm, id [32]byte) error {
			return printBuild(ctx, f, call.Term, id, call.JSON)
		})
	})
	c.Flags().BoolVar(&web, "web", false, "open the page of the build, or of all builds, in the browser instead; without a browser, print its link")
	return c
}

// openPage opens the page of the build that the argument names, or else the list of builds.
func openPage(ctx context.Context, call *connect.Call) error {
	f, err := call.Connect(ctx)
	if err != nil {
		return err
	}
	path := "/builds"
	if len(call.Args) > 0 {
		id, err := connect.FindBuild(ctx, f, call.Term, call.Args[0])
		if err != nil {
			return err
		}
		path = ui.BuildPage(hex.EncodeToString(id[:]))
	}
	link, err := ui.Open(ctx, f, call.Term, path, call.Term.Out)
	if link != "" {
		call.Term.Print("%s", link)
	}
	return err
}

// maxListed is the maximum number of builds that gavel status lists.
const maxListed = 20

// listBuilds prints the newest builds of an account.
func listBuilds(ctx context.Context, call *connect.Call) error {
	f, err := call.Connect(ctx)
	if err != nil {
		return err
	}
	recent, err := f.Recent(ctx, maxListed)
	if err != nil {
		return err
	}
	if call.JSON {
		return call.Term.JSON(recent)
	}
	if len(recent) == 0 {
		call.Term.Say("this account has no build here")
	}
	var rows []ui.BuildCell
	for _, r := range recent {
		rows = append(rows, ui.BuildCell{Overview: r.Overview, ID: r.Build, Submitted: r.Submitted})
	}
	ui.NameCell(ctx, f, rows)
	if cli.IsTerminal(call.Term.Out) {
		return ui.BuildCells(rows).Print(call.Term)
	}
	for _, r := range recent {
		how := r.Verdict
		switch {
		case how == "":
			how = r.State
		case r.Stopped:
			how = "stopped by its pool"
		case r.ExitCode != nil && *r.ExitCode != 0:
			how = fmt.Sprintf("%s, exit status %d", how, *r.ExitCode)
		}
		call.Term.Print("%s  %s  %s  %s", client.ShortID(r.Build), how, quotedTitle(r.Overview), summaryLine(r.Overview))
	}
	return nil
}

// quotedTitle returns the name of a build without control characters, or "".
func quotedTitle(o *display.Overview) string {
	if o.Title() == "" {
		return ""
	}
	return words.First([]string{o.Title()})
}

// summaryLine returns one line with a build's outcome, trust badge, date and command.
func summaryLine(o *display.Overview) string {
	fields := []string{string(o.Shown()), o.Badge(), "", o.Line()}
	if !o.Date.IsZero() {
		fields[2] = o.Date.Local().Format("2006-01-02 15:04")
	}
	return strings.Join(slices.DeleteFunc(fields, func(f string) bool { return f == "" }), "  ")
}

// printBuild prints a build's report as it is now.
func printBuild(ctx context.Context, f *client.Farm, term *cli.Terminal, id [32]byte, asJSON bool) error {
	r, err := f.Report(ctx, id)
	if err != nil {
		return err
	}
	if err := (reportPrinter{r}).print(term, asJSON); err != nil || asJSON {
		return err
	}
	ui.NameCell(ctx, f, []ui.BuildCell{{Overview: r.Overview, ID: r.Build}})
	line := summaryLine(r.Overview)
	if r.Overview.Title() != r.Overview.Name { // the report has listed the outputs
		line = quotedTitle(r.Overview) + "  " + line
	}
	term.Print("  %s", line)
	if why := r.Overview.Why; why != "" && why != r.Reason {
		term.Print("  %s", why)
	}
	return nil
}
