package reapiserver

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/metadata"
	"google.golang.org/grpc/status"

	"gavel/api"
	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/coordinator/actioncache"
	"gavel/coordinator/receivedresults"
	"gavel/coordinator/revokedstreams"
	"gavel/internal/assurance"
	"gavel/internal/base/retry"
	"gavel/internal/reapi/frontend"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/reapi/tokens"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// appearWithin is how long a call waits for a token that this coordinator does not know yet. The coordinator that
// created the token may be ahead, and Bazel does not retry. The wait proposes no Raft entry, because anybody can invent
// tokens.
const appearWithin = 2 * time.Second

// verifyToken verifies a token, and returns the standing order for which it was issued. A standing order is an
// account's permission for the coordinators to submit builds on its behalf.
func (d *Service) verifyToken(ctx context.Context, t tokens.Token) (o build.StandingOrder, err error) {
	for begun := time.Now(); ; {
		d.Farm.FSM.Read(func(st *raftfsm.State) { o, err = tokens.Check(st, t, time.Now()) })
		if !errors.Is(err, tokens.ErrUnknown) || time.Since(begun) > appearWithin || !retry.Pause(ctx, againAfter) {
			return o, err
		}
	}
}

// tokenCaller returns the caller of a call that has a token.
func (d *Service) tokenCaller(ctx context.Context) (_ *caller, present bool, err error) {
	t, present, err := tokens.FromCall(ctx)
	if !present || err != nil {
		return nil, present, err
	}
	o, err := d.verifyToken(ctx, t)
	if err != nil {
		return nil, true, err
	}
	if err := d.Farm.RefuseDuringKeyHold(); err != nil { // the admin's own token may have been revoked too
		return nil, true, err
	}
	if err := d.Farm.RequireAdmission(ctx, o.Owner); err != nil {
		return nil, true, err
	}
	revokedstreams.Require(ctx, revokedstreams.Token, t.Order(), func() error { return d.checkNotRevoked(t.Order(), o.Owner) })
	session := wire.NewHasher("session").Fixed(t.Order())
	for _, user := range metadata.ValueFromIncomingContext(ctx, frontend.UserHeader) {
		session = session.Text(user)
	}
	limits, _ := t.Limits(&o) // verifyToken has compared the secret
	return &caller{
		order:   source{t.Order(), func() (*tenantConfig, error) { return d.standingOrder(t.Order(), &o, t.LogKey()), nil }},
		account: o.Owner, session: session.Sum(), token: actioncache.Token{Order: t.Order(), Limits: limits},
		wants: func() assurance.Order {
			wanted := (&build.Terms{Pool: o.Pool, Validators: o.Validators, SamplePPM: o.SamplePPM}).Order()
			wanted.TestsOnce = o.TestsOnce
			return wanted
		},
	}, true, nil
}

// checkNotRevoked returns an error if a token or its owner's key was revoked. A token that has only expired passes, so
// that an action may run longer than the token with which it began.
func (d *Service) checkNotRevoked(order, owner build.ID) (err error) {
	d.Farm.FSM.Read(func(st *raftfsm.State) {
		if o, _ := st.StandingOrder(order); o.Revoked || st.KeyRevoked(owner) {
			err = status.Error(codes.Unauthenticated, "the token was revoked: make a new one with gavel keys token")
		}
	})
	return err
}

// client returns the token of a call to the action cache. It reports whether the call has a token, or is a keyless call
// from this machine to a farm that allows those. If the caller cannot be identified, as with an expired token, the
// returned token has all restrictions set.
func (d *Service) client(ctx context.Context) (actioncache.Token, bool) {
	switch c, err := d.identify(ctx); err {
	case nil:
		return c.token, true
	case errNoKey:
		return actioncache.Token{}, false
	}
	return actioncache.Token{Limits: tokens.ReadOnly | tokens.IgnoreUploads}, true
}

// tokenValid reports whether a standing order is known, has not ended, and has an admitted owner.
func (d *Service) tokenValid(id build.ID) (valid bool) {
	d.Farm.FSM.Read(func(st *raftfsm.State) {
		o, known := st.StandingOrder(id)
		valid = known && !o.Ended(time.Now().UnixMilli()) && !st.ShutsOut(o.Owner) && st.KeyHold() == nil
	})
	return valid
}

// standingOrder returns the configuration with which this coordinator builds under a standing order. The farm state
// enforces the order's budget.
func (d *Service) standingOrder(id build.ID, o *build.StandingOrder, logKey *seal.PrivateKey) *tenantConfig {
	terms := func(info *gavelv1.InfoResponse, a *action.Action) (*build.Terms, error) {
		return tokens.Terms(o, info, a)
	}
	return &tenantConfig{
		Order:    receivedresults.Order{Account: o.Owner, ID: id, LogKey: string(logKey.Bytes())},
		pipeline: pipeline.Order{Terms: terms, Caps: tokens.Caps(o), LogKey: logKey, Provisional: o.Early, TestsOnce: o.TestsOnce}, pool: o.Pool, validators: o.Validators, key: d.Farm.Signer,
	}
}

// submitFor submits a build under f's standing order (an account's permission to submit builds within a budget).
//
// The farm may refuse for lack of credits only because the order's running builds still hold them. submitFor then
// changes the refusal to "busy", so that the calling pipeline waits and tries again. The pipeline cannot detect this
// case itself, because it does not know the builds that other coordinators have submitted.
func (f *farm) submitFor(ctx context.Context, t *build.Terms) (*gavelv1.Receipt, error) {
	now := func() (o build.StandingOrder) {
		f.FSM.Read(func(st *raftfsm.State) { o, _ = st.StandingOrder(f.order.ID) })
		return o
	}
	before := now()
	receipt, err := f.Do(ctx, build.TypeSubmitFor, &build.SubmitFor{Order: f.order.ID, Terms: *t})
	if refused, ok := errors.AsType[*api.RefusedError](err); ok && refused.Code == build.CodeFunds {
		if after := now(); before.Held+after.Held > 0 && t.Budget <= after.Total-after.Spent {
			refused.Code = build.CodeBusy
		}
	}
	return receipt, err
}

// sourceOfStandingOrder returns the build settings of a standing order (an account's permission for the coordinators to
// submit builds). It is for an order under which an earlier process of this coordinator served results, so it also
// accepts an order that has ended since.
func (d *Service) sourceOfStandingOrder(r receivedresults.Order) (source, error) {
	var o build.StandingOrder
	var known bool
	d.Farm.FSM.Read(func(st *raftfsm.State) { o, known = st.StandingOrder(r.ID) })
	if !known {
		return source{}, errors.New("the token that received these answers has expired, and the farm no longer has its record")
	}
	logKey, err := seal.NewKey([]byte(r.LogKey))
	return source{r.ID, func() (*tenantConfig, error) { return d.standingOrder(r.ID, &o, logKey), nil }}, err
}
