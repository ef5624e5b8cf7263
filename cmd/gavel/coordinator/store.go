package coordinator

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
	"gavel/internal/display/words"
)

// This file implements gavel store, which shows the space used in the coordinators' stores and frees some. It defines
// only the flags and the output. The coordinators decide which data may be deleted.

// StoreReport is the JSON output of gavel store status and gc.
type StoreReport struct {
	Stores []StoreUsage `json:"stores"`
}

// StoreUsage is the store of one coordinator; see gavelv1.StoreReport.
type StoreUsage struct {
	Name           string `json:"name"`
	Error          string `json:"error"`
	BudgetBytes    int64  `json:"budget_bytes"`
	LeaseMillis    int64  `json:"lease_millis"`
	UsedBytes      int64  `json:"used_bytes"`
	FreeBytes      int64  `json:"free_bytes"`
	ReserveBytes   int64  `json:"reserve_bytes"`
	EvidenceBytes  int64  `json:"evidence_bytes"`
	RunningBytes   int64  `json:"running_bytes"`
	LeasedBytes    int64  `json:"leased_bytes"`
	EvictableBytes int64  `json:"evictable_bytes"`
	OtherBytes     int64  `json:"other_bytes"` // images, logs and records
	RemovedBlobs   int64  `json:"removed_blobs"`
	RemovedBytes   int64  `json:"removed_bytes"`
	RemovedLogs    int64  `json:"removed_logs"`
	// Retention has the periods in force: retain, retain_proofs, retain_logs and store_lease. A coordinator of an earlier
	// release sends none.
	Retention map[string]string `json:"retention,omitempty"`
	// Ownership of the bucket's prefix is sole, unconfirmed, shared or unclaimed. It is empty without a bucket.
	Ownership string `json:"ownership,omitempty"`
	// Warning says why expired blobs stay in the bucket, and what the admin can do.
	Warning string `json:"warning,omitempty"`
}

// StoreCommand returns the command gavel store.
func StoreCommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "store",
		Short: "show what takes room in the farm's store, and free some",
		Long: `Shows what takes room in the coordinators' stores, and frees some. A farm does
that by itself when a store nears its --store-size or its disk is nearly full.
Both commands need the admin's key.

  gavel store status --farm farm
  gavel store gc --farm farm`,
		Args: cobra.NoArgs,
		RunE: cli.Action(func(context.Context, *cobra.Command, []string) error {
			return cli.Usage("the subcommand is missing: gavel store status or gc")
		}),
	}
	c.AddCommand(statusCommand(), gcCommand())
	return c
}

func statusCommand() *cobra.Command {
	return asking(&cobra.Command{
		Use:   "status",
		Short: "show the size of each coordinator's store, and what must stay in it",
		Long: `Shows the size of each coordinator's store, and what must stay in it. Each
coordinator lists its store for this, which takes minutes if it is large.

  gavel store status --farm farm --json

  used       the store's directory. Coordinators of gavel up share one, and each
             shows all of it
  evidence   what statements and proofs need. It is never evicted, and comes on
             top of the size
  running    inputs and results of running builds
  leased     files that were used within --store-lease
  evictable  files that go when room is needed, the least recently used first
  other      images, logs of builds, and records
  free       what the disk has left

The last lines have the farm's retention, as each coordinator applies it. A warning
says if expired files stay in a bucket because another farm may need them.
The exit status is 1 if a coordinator does not answer.`,
	}, func(ctx context.Context, s gavelv1.StoreClient) (*gavelv1.StoreReports, error) {
		return s.Status(ctx, &gavelv1.StoreStatusRequest{})
	})
}

func gcCommand() *cobra.Command {
	var all, claim bool
	c := asking(&cobra.Command{
		Use:   "gc",
		Short: "remove old files and logs from the stores now",
		Long: `Has each coordinator do now what it would do by itself later: remove the files and
logs whose time has passed, and evict until its store takes 80% of --store-size.
It also packs the newest files of the transparency log.

  gavel store gc --farm farm
  gavel store gc --farm farm --all

A farm removes no file from a bucket that another farm may need. --claim says that
no other farm uses the bucket's prefix, not even the one whose backup was restored.
From then on this farm removes every expired file below that prefix.

Evidence, running builds' files and files used within --store-lease always stay.
Without --store-size, files stay for as long as --retain says. For images see
gavel image gc. The exit status is 1 if a coordinator fails or does not answer.`,
	}, func(ctx context.Context, s gavelv1.StoreClient) (*gavelv1.StoreReports, error) {
		answer, err := s.Collect(ctx, &gavelv1.StoreCollectRequest{All: all, Claim: claim})
		if err == nil && claim && !slices.ContainsFunc(answer.Stores, isSoleOwner) {
			return nil, errors.New("no coordinator confirms the claim: upgrade all coordinators, and see gavel store status")
		}
		return answer, err
	})
	c.Flags().BoolVar(&all, "all", false, "evict every file that may go, however much room there is")
	c.Flags().BoolVar(&claim, "claim", false, "first make this farm the only owner of its bucket's prefix")
	return c
}

// isSoleOwner reports whether a coordinator owns its bucket's prefix alone. An earlier release ignores a claim.
func isSoleOwner(r *gavelv1.StoreReport) bool { return r.Ownership == "sole" }

// asking sets up c as an admin command that calls ask and prints the store reports that it returns.
func asking(c *cobra.Command, ask func(context.Context, gavelv1.StoreClient) (*gavelv1.StoreReports, error)) *cobra.Command {
	c.Args = cli.Wants()
	return connect.Command(c, connect.Admin, "print JSON", connect.First(func(ctx context.Context, f *client.Farm, call *connect.Call) error {
		answer, err := ask(ctx, gavelv1.NewStoreClient(f.CASConn()))
		if err != nil {
			return fmt.Errorf("asking the coordinators: %w", refusal.Plain(err))
		}
		r := reportOf(answer)
		if call.JSON {
			err = json.NewEncoder(call.Term.Out).Encode(r)
		} else {
			err = r.write(call.Term, call.Command.Name() == "gc")
		}
		for _, s := range r.Stores {
			if s.Error != "" {
				err = errors.Join(err, fmt.Errorf("%s: %s", s.Name, s.Error))
			}
		}
		return err
	}))
}

func reportOf(answer *gavelv1.StoreReports) (r StoreReport) {
	for _, s := range answer.Stores {
		r.Stores = append(r.Stores, StoreUsage{
			Name: s.Name, Error: s.Error, BudgetBytes: s.BudgetBytes, LeaseMillis: s.LeaseMillis, UsedBytes: s.UsedBytes, FreeBytes: s.FreeBytes, ReserveBytes: s.ReserveBytes,
			EvidenceBytes: s.EvidenceBytes, RunningBytes: s.RunningBytes, LeasedBytes: s.LeasedBytes, EvictableBytes: s.EvictableBytes,
			OtherBytes:   max(0, s.UsedBytes-s.EvidenceBytes-s.RunningBytes-s.LeasedBytes-s.EvictableBytes),
			RemovedBlobs: s.RemovedBlobs, RemovedBytes: s.RemovedBytes, RemovedLogs: s.RemovedLogs, Retention: s.Retention,
			Ownership: s.Ownership, Warning: s.Warning,
		})
	}
	return r
}

func (r StoreReport) write(term *cli.Terminal, removed bool) error {
	t := ui.NewTable("coordinator", "used", "size", "lease", "evidence", "running", "leased", "evictable", "other", "free")
	for _, s := range r.Stores {
		if s.Error != "" && s.UsedBytes == 0 {
			continue
		}
		size, lease := "unlimited", "-"
		if s.BudgetBytes > 0 {
			size = words.Size(s.BudgetBytes)
		}
		if s.LeaseMillis > 0 {
			lease = words.LastingMillis(s.LeaseMillis)
		}
		row := []any{s.Name, words.Size(s.UsedBytes), size, lease}
		for _, bytes := range []int64{s.EvidenceBytes, s.RunningBytes, s.LeasedBytes, s.EvictableBytes, s.OtherBytes, s.FreeBytes} {
			row = append(row, words.Size(bytes))
		}
		t.Row(row...)
	}
	err := t.Print(term)
	for _, s := range r.Stores {
		if p := s.Retention; !removed && len(p) > 0 {
			term.Print("%s applies retain %s, retain_proofs %s, retain_logs %s, store_lease %s", s.Name, p["retain"], p["retain_proofs"], p["retain_logs"], p["store_lease"])
		}
		if removed && (s.Error == "" || s.UsedBytes > 0) {
			term.Print("%s has removed %s of %s, and %s", s.Name, words.Count(s.RemovedBlobs, "file"), words.Size(s.RemovedBytes), words.Count(s.RemovedLogs, "log"))
		}
	}
	var warned []string
	for _, s := range r.Stores {
		if s.Warning != "" && !slices.Contains(warned, s.Warning) {
			term.Print("warning: %s", s.Warning)
			warned = append(warned, s.Warning)
		}
	}
	return err
}
