package cluster

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/market"
	"gavel/internal/display/words"
	"gavel/internal/farmdir"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// RulesReport is the JSON output of gavel cluster rules.
type RulesReport struct {
	Rules  uint32 `json:"rules"`  // that builds are submitted under now
	Newest uint32 `json:"newest"` // that this gavel knows
	// WorkerTimeoutMillis is how long a worker may be silent before it loses its work. Coordinators of earlier releases do
	// not report it.
	WorkerTimeoutMillis int64 `json:"worker_timeout_millis,omitempty"`
}

func rulesCommand() *cobra.Command {
	var reason, timeout string
	c := connect.Command(&cobra.Command{
		Use:   "rules [NUMBER|newest]",
		Short: "show the rules of the market, or switch to newer ones",
		Long: `Shows the number of the market rules by which builds are judged and paid. With a
number, or with newest, it switches the farm to those rules.

  gavel cluster rules --farm farm
  gavel cluster rules newest --farm farm
  gavel cluster rules --worker-timeout 30s --farm farm

A farm takes no new builds under rules older than 13. gavel up switches a private
farm by itself, if it has the admin's key and no worker would lose work.

Before you switch, start the new release on every coordinator: all of them must
know the new rules. You need the admin's key, keys/admin in the farm's
directory. Builds that were submitted before the switch end under the old rules.
The farm cannot go back to older rules. Every change is in the appendix of
docs/spec/PROTOCOL.md.

If the farm has older rules, the command first says how the pay in each pool
changes. It lists each worker's release, and the workers that the newer rules
leave without work. It asks no question, so run it without a number first: it
then changes nothing.

Upgrade or drain every worker before you switch. The farm does not check this.
docs/guides/operating/UPGRADING.md has the steps.

--worker-timeout needs the admin's key and every coordinator. It holds for
builds that are submitted afterwards. --json shows the present timeout.`,
		Args: cobra.MaximumNArgs(1),
	}, connect.Admin, "print JSON", func(ctx context.Context, call *connect.Call) error {
		if !build.ValidReason(reason) {
			return cli.Usage("--reason must be one line of at most %d bytes", build.MaxReasonBytes)
		}
		want := build.Rules(0)
		if len(call.Args) == 1 {
			var err error
			if want, err = parseRules(call.Args[0]); err != nil {
				return err
			}
		}
		timeoutMillis, err := farmdir.ParseWorkerTimeout(timeout)
		if err != nil {
			return err
		}
		if want == 0 && timeoutMillis == 0 { // only a change needs the admin
			call.Role = connect.Requester
		}
		f, err := call.Connect(ctx)
		if err != nil {
			return err
		}
		to := cmp.Or(want, build.NewestRules)
		if info, err := f.Info(ctx); err == nil && build.Rules(info.Rules) < to && (want > 0 || timeoutMillis == 0) {
			market.WarnAtSwitch(ctx, call.Term, f, info, to)
		}
		if want > 0 {
			if err := switchRules(ctx, f, want, reason); err != nil {
				return err
			}
		}
		if timeoutMillis > 0 {
			if err := setWorkerTimeout(ctx, f, timeoutMillis, reason); err != nil {
				return err
			}
			call.Term.Say("the workers of new builds may be silent for %s", words.LastingMillis(timeoutMillis))
		}
		return showRules(ctx, f, call.Command, call.JSON)
	})
	c.Flags().StringVar(&reason, "reason", "", "why you switch, a sentence for the log")
	c.Flags().StringVar(&timeout, "worker-timeout", "", cli.WorkerTimeoutUsage)
	return c
}

func parseRules(text string) (build.Rules, error) {
	if text == "newest" {
		return build.NewestRules, nil
	}
	n, err := strconv.ParseUint(text, 10, 32)
	if err != nil || n == 0 {
		return 0, cli.Usage("there is no rules version %q: give a number from %d to %d, or newest", text, build.RulesFirst, build.NewestRules)
	}
	if err := build.CheckRules(build.Rules(n)); err != nil {
		return 0, cli.Usage("%v", err)
	}
	return build.Rules(n), nil
}

func showRules(ctx context.Context, f *client.Farm, c *cobra.Command, asJSON bool) error {
	info, err := f.Info(ctx)
	if err != nil {
		return refusal.Plain(err)
	}
	r := RulesReport{Rules: max(info.Rules, uint32(build.RulesFirst)), Newest: uint32(build.NewestRules), WorkerTimeoutMillis: info.WorkerTimeoutMillis}
	if asJSON {
		return json.NewEncoder(c.OutOrStdout()).Encode(r)
	}
	text := fmt.Sprintf("rules %d, the newest that this gavel knows", r.Rules)
	switch {
	case r.Rules < r.Newest:
		text = fmt.Sprintf("rules %d. To switch to rules %d: gavel cluster rules newest", r.Rules, r.Newest)
	case r.Rules > r.Newest:
		text = fmt.Sprintf("rules %d. This gavel knows rules up to %d: use the farm's release", r.Rules, r.Newest)
	}
	fmt.Fprintln(c.OutOrStdout(), text)
	return nil
}

// switchRules switches the farm to the rules version want. It does nothing if the farm already uses that version.
func switchRules(ctx context.Context, f *client.Farm, want build.Rules, reason string) error {
	info, err := f.Info(ctx)
	if err != nil {
		return refusal.Plain(err)
	}
	switch now := build.Rules(info.Rules); {
	case now == want:
		return nil
	case now > want:
		return cli.Refused(fmt.Errorf("the farm uses rules version %d and cannot go back to version %d", now, want))
	case now == 0:
		return cli.Refused(fmt.Errorf("%s runs an older release that cannot change the farm's rules: start this release on every coordinator first", info.Node))
	}
	return sendRules(ctx, f, &build.SetRules{Rules: want, Reason: reason})
}

// setWorkerTimeout changes how long a worker may be silent, and keeps the farm's rules.
func setWorkerTimeout(ctx context.Context, f *client.Farm, millis int64, reason string) error {
	info, err := f.Info(ctx)
	if err != nil {
		return refusal.Plain(err)
	}
	rules := build.Rules(info.Rules)
	if !rules.Has(build.RuleWorkerTimeout) {
		return cli.Refused(fmt.Errorf("the worker timeout was not changed: that needs rules %d. Switch to them with gavel cluster rules newest", build.RuleWorkerTimeout.Since()))
	}
	if err := build.CheckRules(rules); err != nil {
		return cli.Refused(fmt.Errorf("the worker timeout was not changed: %w", err))
	}
	return sendRules(ctx, f, &build.SetRules{Rules: rules, Reason: reason, LeaseMillis: millis})
}

// sendRules sends a change of the rules, signed by the admin. It first collects from each coordinator a signed
// statement that it supports the rules version.
func sendRules(ctx context.Context, f *client.Farm, m *build.SetRules) error {
	want := m.Rules
	status, err := f.Farm().Cluster(ctx, &gavelv1.ClusterRequest{})
	if err != nil {
		return fmt.Errorf("asking the coordinators for rules %d: %w", want, refusal.Plain(err))
	}
	var missing []string
	for _, n := range status.Nodes {
		at := int(want - build.RulesFirst - 1)
		switch {
		case n.Standing != "" && n.Standing != "member" && n.Standing != "removing": // it does not count
		case len(n.Id) == 32 && at < len(n.KnownRules):
			m.Known = append(m.Known, build.Vouch{Coordinator: [32]byte(n.Id), Signature: n.KnownRules[at]})
		case n.Error != "":
			missing = append(missing, fmt.Sprintf("%s (%s)", n.Name, n.Error))
		default:
			missing = append(missing, n.Name+" (it runs an older release)")
		}
	}
	slices.SortFunc(m.Known, func(a, b build.Vouch) int { return wire.Compare32(a.Coordinator, b.Coordinator) })
	if _, err := f.Do(ctx, build.TypeRules, m); err != nil {
		if len(missing) > 0 {
			return cli.Refused(fmt.Errorf("the rules were not changed: every coordinator must confirm that it knows rules version %d, and these did not: %s. Start this release on each of them, then try again", want, strings.Join(missing, ", ")))
		}
		return fmt.Errorf("the rules were not changed: %w", refusal.Plain(err))
	}
	return nil
}
