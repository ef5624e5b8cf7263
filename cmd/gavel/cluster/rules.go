package cluster

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// SwitchRules switches the farm to the rules version want. It does nothing if the farm already uses that version.
func SwitchRules(ctx context.Context, f *client.Farm, want build.Rules, reason string) error {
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

// SetWorkerTimeout changes how long a worker may be silent, and keeps the farm's rules.
func SetWorkerTimeout(ctx context.Context, f *client.Farm, millis int64, reason string) error {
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
			return cli.Refused(fmt.Errorf("the rules were not changed: every coordinator must support rules version %d, but these do not: %s. Start this release on each of them, then try again", want, strings.Join(missing, ", ")))
		}
		return fmt.Errorf("the rules were not changed: %w", refusal.Plain(err))
	}
	return nil
}
