package keys

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/bazel"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
	"gavel/internal/reapi/tokenclient"
	"gavel/internal/reapi/tokens"
	"gavel/raftfsm/build"
)

// tokenLife is the default lifetime of a token (--for). A laptop then needs a new token once a month.
const tokenLife = 30 * 24 * time.Hour

// tokenCommand returns the command gavel keys token.
func tokenCommand() *cobra.Command {
	var flags bazel.OrderFlags
	var name string
	var readOnly, ignoreUploads bool
	c := connect.Command(&cobra.Command{
		Use:   "token",
		Short: "make, list and revoke tokens for Bazel",
		Long: `Prints a token with which Bazel on another machine builds for your account. That
machine needs no gavel. If it has gavel, use gavel bazel, which needs no token.

  gavel keys token --name laptop --total 50 --for 168h
  gavel bazelrc          # the lines for Bazel
  gavel keys token list  # what each token has spent
  gavel keys token revoke laptop

The flags below are the token's order. The farm keeps it, and refuses builds
that are not within it. A pool with prices needs --total.

The token is printed once. Store it as a secret: whoever has it builds with your
credits, and reads your account's blobs and results by their digests. It cannot
move credits or make keys. A coordinator can spend what is left of --total. If
you trust no coordinator, use gavel proxy.

The token ends when your key is revoked, or when the CI job ends that made it.
The results that were uploaded with it end then too. A token for releases should
have --read-only and --ignore-uploads.`,
		Args: cli.Wants(),
	}, connect.Requester, connect.NoJSON, connect.First(func(ctx context.Context, f *client.Farm, call *connect.Call) error {
		order, err := flags.Order()
		if err != nil {
			return err
		}
		order.Name = name
		if name != "" {
			if err := cli.CheckName("a token", name); err != nil {
				return err
			}
		}
		if flags.Lasts > build.MaxOrderMillis*time.Millisecond {
			return cli.Usage("--for %v: a token is valid for at most 366 days (8784h)", flags.Lasts)
		}
		if readOnly {
			order.Limits |= tokens.ReadOnly
		}
		if ignoreUploads {
			order.Limits |= tokens.IgnoreUploads
		}
		t, err := tokenclient.Open(ctx, f, order)
		if err != nil {
			return cli.NotDone("no token was made", err)
		}
		if _, err := fmt.Fprintln(call.Term.Out, t); err != nil {
			return err
		}
		call.Term.Say("the token is shown only this once. To end it: gavel keys token revoke %s%s", cmp.Or(name, fmt.Sprintf("%.6x", t.Order())), f.Again())
		return nil
	}))
	flags.Add(c, tokenLife, "a pool with prices needs it")
	c.Flags().StringVar(&name, "name", "", "a `NAME` by which you know the token, such as laptop")
	c.Flags().BoolVar(&readOnly, "read-only", false, "the token uploads no results that Bazel has made itself; it still builds on the farm")
	c.Flags().BoolVar(&ignoreUploads, "ignore-uploads", false, "the token gets only results that the farm has built, and none that a client has uploaded")
	c.AddCommand(listTokensCommand(), revokeTokenCommand())
	return c
}

func listTokensCommand() *cobra.Command {
	return connect.Command(&cobra.Command{
		Use:   "list",
		Short: "show your tokens, and what they have spent",
		Long: `Shows the tokens of your account. The admin's key shows those of all accounts.
A token leaves the list a day after its end.

  gavel keys token list --farm farm`,
		Args: cli.Wants(),
	}, connect.Requester, "print the tokens as JSON, with amounts in micro-credits", connect.First(func(ctx context.Context, f *client.Farm, call *connect.Call) error {
		list, err := tokenclient.List(ctx, f)
		switch {
		case err != nil:
			return err
		case call.JSON:
			return call.Term.JSON(list)
		case len(list) == 0:
			call.Term.Say("this account has no token: `gavel keys token` makes one")
			return nil
		}
		rows := ui.NewTable("id", "name", "owner", "pool", "spent", "state", "until (UTC)")
		for _, t := range list {
			spent := "–"
			if t.Total > 0 {
				spent = fmt.Sprintf("%v of %v", t.Spent, t.Total)
			}
			if t.Held > 0 {
				spent += fmt.Sprintf(", %v held", t.Held)
			}
			if t.Early {
				t.Pool += ", early"
			}
			if t.TestsOnce {
				t.Pool += ", tests once"
			}
			rows.Row(fmt.Sprintf("%.12s", t.ID), cmp.Or(t.Name, "–"), t.Owner, t.Pool, spent, t.State, t.Until.Format("2006-01-02 15:04"))
		}
		return rows.Print(call.Term)
	}))
}

func revokeTokenCommand() *cobra.Command {
	return connect.Command(&cobra.Command{
		Use:   "revoke TOKEN",
		Short: "end a token",
		Long: `Ends a token at once. Builds that are running go on, and results that Bazel was
given early still get their verdict. The admin's key can end any token.

  gavel keys token revoke laptop --farm farm

TOKEN is the token's name, at least 8 digits of its id, or the token itself.`,
		Args: cli.Wants("TOKEN"),
	}, connect.Requester, connect.NoJSON, connect.First(func(ctx context.Context, f *client.Farm, call *connect.Call) error {
		list, err := tokenclient.List(ctx, f)
		if err != nil {
			return err
		}
		t, err := tokenclient.Find(list, call.Args[0])
		if err == nil {
			err = tokenclient.Revoke(ctx, f, t.Order)
		}
		if err != nil {
			return cli.NotDone("no token was revoked", err)
		}
		call.Term.Say("token %s of %s has ended", cmp.Or(t.Name, t.ID[:12]), t.Owner)
		return nil
	}))
}
