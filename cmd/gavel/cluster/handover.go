package cluster

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
)

// HandoverReport is the JSON output of gavel cluster handover.
type HandoverReport struct {
	Old   string `json:"old"` // the group key before, in hex
	New   string `json:"new"` // the one in use now
	Stage string `json:"stage"`
	Note  string `json:"note"`
}

func handoverCommand() *cobra.Command {
	var reason string
	var giveUp, detach bool
	c := connect.Command(&cobra.Command{
		Use:   "handover",
		Short: "have the coordinators make a new group key",
		Long: `Has the coordinators make a new group key. With the group key they make draws
and certify results.

  gavel cluster handover --farm farm
  gavel cluster handover --give-up --farm farm  # stop it and keep the old key

This needs the admin's key, keys/admin in the farm's directory. It happens so:
  1. The coordinators make the new key. Work goes on with the old one.
  2. The old key signs the new one, and the log shows it.
  3. Running builds end under the old key, and new ones start under the new key.
When those have ended, shares of the old key are useless, even if somebody kept
them.

If a coordinator is away for half a minute, the others go on without it. It gets
its share when it is back. If only half of them or fewer take part, the old key
stays.`,
		Args: cli.Wants(),
	}, connect.Admin, "print both keys as JSON", func(ctx context.Context, call *connect.Call) error {
		if !build.ValidReason(reason) {
			return cli.Usage("--reason must be one line of at most %d bytes", build.MaxReasonBytes)
		}
		f, err := call.Connect(ctx)
		if err != nil {
			return err
		}
		before, err := f.Info(ctx)
		if err != nil {
			return refusal.Plain(err)
		}
		if _, err := f.Do(ctx, build.TypeHandover, &build.Handover{GiveUp: giveUp, Reason: reason}); err != nil {
			return cli.NotDone("no new group key", err)
		}
		term := call.Term
		now := before
		if giveUp {
			term.Say("the handover was stopped, and the old key stays in use")
		} else if !detach {
			if now, err = awaitHandover(ctx, f, term, before); err != nil {
				return err
			}
		}
		if call.JSON {
			return json.NewEncoder(term.Out).Encode(&HandoverReport{
				Old: hex.EncodeToString(before.GroupKey), New: hex.EncodeToString(now.GroupKey), Stage: now.Handover, Note: now.LastHandover,
			})
		}
		return nil
	})
	c.Flags().StringVar(&reason, "reason", "", "why you do it, a sentence for the log")
	c.Flags().BoolVar(&giveUp, "give-up", false, "stop a handover that has begun, and keep the old key")
	c.Flags().BoolVar(&detach, "detach", false, "do not wait until the new key is in use")
	return c
}

// handoverPause is the interval at which the farm is polled during a handover to a new group key.
const handoverPause = 200 * time.Millisecond

// awaitHandover prints the progress of a handover to a new group key, until it succeeds or fails.
func awaitHandover(ctx context.Context, f *client.Farm, term *cli.Terminal, before *gavelv1.InfoResponse) (*gavelv1.InfoResponse, error) {
	begun, last := false, ""
	for {
		now, err := f.Info(ctx)
		switch {
		case err != nil:
			return nil, refusal.Plain(err)
		case !bytes.Equal(now.GroupKey, before.GroupKey):
			term.Say("the new group key is in use: %x…", now.GroupKey[:8])
			return now, nil
		case now.Handover != "" && now.Handover != last:
			begun, last = true, now.Handover
			term.Say("%s", last)
		case now.Handover == "" && (begun || now.LastHandover != before.LastHandover):
			return nil, fmt.Errorf("the handover failed, so the old group key stays in use: %s", now.LastHandover)
		}
		if !retry.Pause(ctx, handoverPause) {
			return nil, errors.New("stopped waiting. The handover continues; `gavel cluster handover --give-up` stops it")
		}
	}
}
