// Package tokenclient opens, lists, renews and revokes an account's tokens on a farm. Package tokens defines what a token
// is, and how a coordinator checks one.
package tokenclient

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"time"

	"gavel/api/action"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/protocol/buildlog"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/reapi/tokens"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/sandbox"
)

// Order describes the terms, spending limit and lifetime of a new token.
type Order struct {
	Each      client.Order   // of one build; only Pool, Validators, SamplePPM, MaxPrice and Budget count
	Total     escrow.Credits // of all builds; a priced pool needs it
	For       time.Duration
	Early     bool
	TestsOnce bool   // nobody runs a test again
	Name      string // may be empty
	Limits    tokens.Limits
}

// Supported returns the farm's Info if its rules support tokens. Otherwise it returns an error that says how to
// upgrade.
func Supported(ctx context.Context, farm *client.Farm) (*gavelv1.InfoResponse, error) {
	info, err := farm.Info(ctx)
	if rule := build.RuleStandingOrders; err == nil && !build.Rules(info.Rules).Has(rule) {
		return nil, refusal.Because(fmt.Errorf("tokens need the market's rules %d, but the farm is under rules %d: the admin must start this release on every coordinator, and then switch with `gavel cluster rules newest`", rule.Since(), max(1, info.Rules)))
	}
	return info, refusal.Plain(err)
}

// Open creates a token for the account with which the argument `farm` is connected. To do so it opens a standing order,
// which permits the coordinators to submit builds for that account within the given limits.
func Open(ctx context.Context, farm *client.Farm, order Order) (tokens.Token, error) {
	info, err := Supported(ctx, farm)
	if err != nil {
		return tokens.Token{}, err
	}
	m, err := order.command(info)
	if err != nil {
		return tokens.Token{}, err
	}
	owner, err := farm.Account(ctx)
	if err != nil {
		return tokens.Token{}, err
	}
	own, err := farm.LogKey()
	if err != nil {
		return tokens.Token{}, err
	}
	var request [16]byte
	rand.Read(request[:])
	id := build.OrderID(farm.Cluster(), owner, request)
	key, err := buildlog.KeyOf(own, id[:])
	if err != nil {
		return tokens.Token{}, err
	}
	t := tokens.New(id, key, order.Limits, &m.Order)
	if _, err := farm.DoAs(ctx, request, build.TypeOpenOrder, m); err != nil {
		return tokens.Token{}, err
	}
	return t, nil
}

// In returns the settings for each build of this order, on the farm that info describes. If the order names no pool,
// maximum price or budget, the result selects the farm's rate pool, if it has one. An order with --max-price or
// --budget stays in the default pool, where these limits shorten an action's time and do not refuse it.
func (order Order) In(info *gavelv1.InfoResponse) client.Order {
	each := order.Each
	if each.Pool == "" && each.MaxPrice == nil && each.Budget == nil {
		each.Pool = buildsize.DefaultPool(info.Pools)
	}
	return each
}

// command returns the OpenOrder command for order, with the pool's defaults filled in. It returns an error if no action
// could be built under the order.
func (order Order) command(info *gavelv1.InfoResponse) (*build.OpenOrder, error) {
	each := order.In(info)
	each.Action = action.Action{Root: sandbox.HostRoot, TimeoutMillis: action.ForeignTimeout}
	t, pool, err := each.Terms(info, build.ID{})
	if err != nil {
		return nil, err
	}
	o := build.StandingOrder{Name: order.Name, Pool: pool.Name, Validators: t.Validators, SamplePPM: t.SamplePPM, Total: order.Total, Early: order.Early, TestsOnce: order.TestsOnce}
	if each.MaxPrice != nil {
		o.MaxPrice = *each.MaxPrice
	} else if pool.Lane != build.LaneBatch.String() && !buildsize.Rules(pool).PaysByTime() { // their defaults depend on the action
		o.MaxPrice = t.Reserve
	}
	if each.Budget != nil {
		o.Budget = *each.Budget
	}
	each.Budget = nil
	least, _, err := each.Terms(info, build.ID{})
	if err != nil {
		return nil, err
	}
	if pool.SpotRate > 0 && !buildsize.Rules(pool).PaysByTime() { // the front end lowers the pay for the validators' time to fit the limits
		least.Budget = buildsize.Rules(pool).LeastBudget(buildsize.Params(info), least)
		t.Budget = cmp.Or(o.Budget, least.Budget)
	}
	switch {
	case t.Budget < least.Budget:
		return nil, refusal.Malformed("--budget %v is too little for one action, which may cost %v with all fees: raise --budget, or lower --max-price", t.Budget, least.Budget)
	case o.Total > 0 && o.Total < t.Budget:
		return nil, refusal.Malformed("--total %v is too little for one action, which may cost %v: raise --total, or lower --max-price or --budget", o.Total, t.Budget)
	case o.Early && pool.Lane == build.LaneHouse.String() && !info.Early:
		return nil, refusal.Because(errors.New("this farm gives no answers before the verdict: leave --early out, or ask its admin to allow them (docs/guides/BAZEL.md, \"Answers before the verdict\")"))
	}
	return &build.OpenOrder{Order: o, LifeMillis: order.For.Milliseconds()}, nil
}

// Revoke ends a standing order. The account of farm must be its owner or the admin.
func Revoke(ctx context.Context, farm *client.Farm, order build.ID) error {
	_, err := farm.Do(ctx, build.TypeRevokeOrder, &build.RevokeOrder{Order: order})
	return err
}
