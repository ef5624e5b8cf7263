//go:build linux

package cluster

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/invitation"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/retry"
	"gavel/internal/farmdir"
	"gavel/internal/kube"
	"gavel/raftfsm/escrow"
)

// invitationPause is the interval at which awaitInvitation polls for the invitation file.
const invitationPause = 250 * time.Millisecond

// maxInvitationBytes limits the size of an invitation file. An invitation with the addresses of nine coordinators is
// far smaller.
const maxInvitationBytes = 64 << 10

// preparer implements gavel cluster prepare. It creates the directory of a coordinator in a deployment where all
// coordinators run the same command.
type preparer struct {
	newcomer
	founder, invitations string
	kubernetes           string // the name of a Helm release
	private              bool
}

// prepareCommand returns the command gavel cluster prepare.
func prepareCommand() *cobra.Command {
	var p preparer
	c := &cobra.Command{
		Use:   "prepare --name NAME --invitations DIR",
		Short: "found or join a farm, for coordinators that all run one command",
		Long: `Makes a coordinator's directory, as gavel cluster init or join does. It is for
coordinators that all run the same command before each start, such as the pods
of a StatefulSet.

  gavel cluster prepare --name gavel-1 --founder gavel-0 --invitations invited

It does the first of these that applies:

  1. If --farm has a coordinator.json, it does nothing.
  2. If --invitations has a file named as --name, it joins. The file holds the
     line of gavel cluster invite.
  3. If --name is --founder and --invitations has no file at all, it founds a
     farm. Any file there shows that the farm exists, so a founder that has lost
     its disk founds no second one.
  4. It waits for the file of step 2.

The Helm chart gives --kubernetes in place of --invitations. The founder then
founds a farm only if all other pods say that their volumes are empty, and puts
the admin's key into the Secret RELEASE-keys. The others join with that key. If
that Secret has a key already, the farm is lost, and the pods say what to do.`,
		Args: cli.Wants(),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			if p.Name == "" || (p.invitations == "") == (p.kubernetes == "") {
				return cli.Usage("give --name NAME, and either --invitations DIR or --kubernetes RELEASE")
			}
			if err := cli.CheckName("a coordinator", p.Name); err != nil {
				return err
			}
			if p.kubernetes == "" {
				return p.run(ctx, cli.NewTerminal(c))
			}
			release, err := kube.Open(p.kubernetes, kube.AccountDir)
			if err != nil {
				return cli.Refused(err)
			}
			return (&pod{preparer: &p, release: release, term: cli.NewTerminal(c)}).run(ctx)
		}),
	}
	machineFlags(c, &p.Machine)
	f := c.Flags()
	f.StringVar(&p.Name, "name", "", "the coordinator's `NAME`")
	f.StringVar(&p.founder, "founder", "", "the `NAME` of the coordinator that founds the farm (default: none does)")
	f.StringVar(&p.invitations, "invitations", "", "the `DIR` with a file for each invited coordinator")
	f.StringVar(&p.kubernetes, "kubernetes", "", "the Helm `RELEASE` in whose pod this runs")
	f.BoolVar(&p.private, "private", false, "found a farm of your own machines: no bids and no prices")
	return c
}

func (p *preparer) run(ctx context.Context, term *cli.Terminal) error {
	if _, err := os.Stat(p.ConfigFile()); !errors.Is(err, fs.ErrNotExist) {
		if err == nil {
			term.Say("%s exists, and stays as it is", p.ConfigFile())
		}
		return err
	}
	files, err := os.ReadDir(p.invitations)
	if err != nil {
		return cli.Refused(fmt.Errorf("--invitations: %w", err))
	}
	// Kubernetes keeps entries of its own in a volume, whose names begin with a dot.
	if p.Name == p.founder && !slices.ContainsFunc(files, func(e fs.DirEntry) bool { return !strings.HasPrefix(e.Name(), ".") }) {
		id, err := p.Found(ctx, p.private)
		if err == nil {
			term.Say("%s has founded farm %x. Keep a copy of %s on another machine", p.Name, id, p.Dir.Key("admin"))
		}
		return err
	}
	if p.invited, err = awaitInvitation(ctx, term, filepath.Join(p.invitations, p.Name)); err != nil {
		return err
	}
	return p.join(ctx, term)
}

// awaitInvitation waits until file exists and is not blank, and then parses the invitation in it. The file may contain
// the whole line that gavel cluster invite prints, or only its last word.
func awaitInvitation(ctx context.Context, term *cli.Terminal, file string) (*invitation.Invitation, error) {
	for said := false; ; said = true {
		raw, err := farmdir.ReadFile(file, maxInvitationBytes)
		if words := strings.Fields(string(raw)); err == nil && len(words) > 0 {
			v, err := invitation.Parse(words[len(words)-1], escrow.Coordinator)
			if err != nil {
				return nil, cli.Refused(fmt.Errorf("%s: %w", file, err))
			}
			return v, nil
		}
		if err != nil && !errors.Is(err, fs.ErrNotExist) {
			return nil, cli.Refused(err)
		}
		if !said {
			term.Say("waiting for an invitation: write the line of gavel cluster invite into %s", file)
		}
		if !retry.Pause(ctx, invitationPause) {
			return nil, ctx.Err()
		}
	}
}
