package door

import (
	"context"
	"errors"
	"time"

	"google.golang.org/grpc/metadata"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/internal/answers"
	"gavel/internal/assurance"
	"gavel/internal/reapi/frontend"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/tokens"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// bearer returns the caller of a call that has a token.
func (d *Door) bearer(ctx context.Context) (_ *caller, present bool, err error) {
	t, present, err := tokens.FromCall(ctx)
	if !present || err != nil {
		return nil, present, err
	}
	var o build.StandingOrder
	if d.Farm.FSM.Read(func(st *raftfsm.State) { o, err = tokens.Check(st, t, time.Now()) }); err != nil {
		return nil, true, err
	}
	session := wire.NewHasher("session").Fixed(t.Order())
	for _, user := range metadata.ValueFromIncomingContext(ctx, frontend.UserHeader) {
		session = session.Text(user)
	}
	return &caller{
		order:   source{t.Order(), func() (*order, error) { return d.standing(t.Order(), &o, t.LogKey()), nil }},
		account: o.Owner, session: session.Sum(),
		wants: func() assurance.Order {
			return (&build.Terms{Pool: o.Pool, Validators: o.Validators, SamplePPM: o.SamplePPM}).Order()
		},
	}, true, nil
}

// standing returns a standing order as this coordinator builds under it. The farm state keeps its budget.
func (d *Door) standing(id build.ID, o *build.StandingOrder, logKey *seal.PrivateKey) *order {
	terms := func(info *gavelv1.InfoResponse, a *action.Action) (*build.Terms, error) {
		return tokens.Terms(o, info, a)
	}
	return &order{
		Order:    answers.Order{Account: o.Owner, ID: id, LogKey: string(logKey.Bytes())},
		pipeline: pipeline.Order{Terms: terms, LogKey: logKey, Provisional: o.Early}, pool: o.Pool, key: d.Farm.Signer,
	}
}

// recordedStanding is recorded for a standing order, which may have ended since.
func (d *Door) recordedStanding(r answers.Order) (source, error) {
	var o build.StandingOrder
	var known bool
	if d.Farm.FSM.Read(func(st *raftfsm.State) { o, known = st.StandingOrder(r.ID) }); !known {
		return source{}, errors.New("their token has ended too long ago")
	}
	logKey, err := seal.NewKey([]byte(r.LogKey))
	return source{r.ID, func() (*order, error) { return d.standing(r.ID, &o, logKey), nil }}, err
}
