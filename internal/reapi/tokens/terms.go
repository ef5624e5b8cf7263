package tokens

import (
	"cmp"
	"crypto/rand"
	"slices"

	"gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/seal"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm/build"
)

// New makes a token with a new secret for the standing order o, which is an account's permission to submit builds
// within limits. The argument `id` is the id that the order will have. New stores the hash of the secret and the public
// log key in o.
func New(id build.ID, logKey *seal.PrivateKey, l Limits, o *build.StandingOrder) Token {
	t := Token{order: id}
	rand.Read(t.secret[copy(t.secret[:], logKey.Bytes()):])
	o.SecretHash, o.LogKey = t.hash(l), logKey.Public()
	return t
}

// Caps returns the highest price and budget for one build that is submitted with a token. The argument o is the token's
// standing order, which holds its limits.
func Caps(o *build.StandingOrder) (c buildsize.Caps) {
	if o.MaxPrice > 0 {
		c.Price = &o.MaxPrice
	}
	if maximum := min(cmp.Or(o.Budget, o.Total), o.Total); maximum > 0 {
		c.Budget = &maximum
	}
	return c
}

// Terms returns the pool, validators and prices with which to submit an action for a token. They come from the token's
// standing order, which is the account's permission to submit builds within limits.
func Terms(o *build.StandingOrder, info *gavelv1.InfoResponse, a *action.Action) (*build.Terms, error) {
	each := buildterms.Request{Action: *a, Pool: o.Pool, Validators: o.Validators, SamplePPM: o.SamplePPM}
	auctioned := func(p *gavelv1.Pool) bool {
		lane, _ := build.ParseLane(p.Lane) // an unknown lane has no auctions
		return p.Name == o.Pool && lane.Auctions() && !buildsize.Rules(p).PaysByTime()
	}
	if o.MaxPrice > 0 || slices.ContainsFunc(info.Pools, auctioned) { // where the default is not the pool's own
		each.MaxPrice = &o.MaxPrice
	}
	if o.Budget > 0 {
		each.Budget = &o.Budget
	}
	t, _, err := each.Terms(info, o.LogKey)
	return t, err
}
