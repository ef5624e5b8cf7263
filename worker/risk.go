package worker

import (
	"context"
	"errors"
	"fmt"
	"time"

	"gavel/api"
	"gavel/internal/base/retry"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// rulesLook is how often a worker polls the farm's rules while it waits for an upgrade.
// Polling adds nothing to the farm's log, unlike retrying a command.
const rulesLook = 10 * time.Second

// limitRisk tells the farm how much of its stake the worker puts at risk for one build. Farms with
// rules older than build.RulesSecured do not support the command, and may give the worker any
// build.
func (w *worker) limitRisk(ctx context.Context) error {
	most := escrow.Credits(w.config.MaxStake)
	_, err := w.cluster.Do(ctx, build.TypeLimit, &build.Limit{Most: most})
	var r *api.RefusedError
	if errors.As(err, &r) && r.Code == build.CodeMalformed {
		if most > 0 && !w.unlimited.Swap(true) {
			w.log.Warn("the farm's rules know no max_stake, so a build may lock all of the stake: the admin can switch them with gavel cluster rules newest", "max_stake", most)
		}
		return nil
	}
	if err != nil {
		return fmt.Errorf("limiting the stake for one build to %s credits: %w", most, err)
	}
	if w.unlimited.Swap(false) {
		w.log.Info("the farm's rules know max_stake now", "max_stake", most)
	}
	return nil
}

// limitLater waits until the farm's rules support a stake limit, and then calls limitRisk.
func (w *worker) limitLater(ctx context.Context) error {
	if err := w.awaitRule(ctx, build.RuleStakeLimit); err != nil {
		return err
	}
	return w.limitRisk(ctx)
}

// awaitRule waits until the farm's rules include rule.
func (w *worker) awaitRule(ctx context.Context, rule build.Rule) error {
	for {
		if rules, err := w.cluster.Rules(ctx); err == nil && rules.Has(rule) {
			return nil
		}
		if !retry.Pause(ctx, rulesLook) {
			return context.Cause(ctx)
		}
	}
}
