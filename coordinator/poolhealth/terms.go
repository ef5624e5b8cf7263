package poolhealth

import (
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/buildterms"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// In a spot pool, a build's stake grows with its declared time. gavel submit declares less if the sellers' stakes are too
// small. So a pool can build as long as the shortest declaration passes.

// DefaultTerms returns the terms that gavel submit without flags signs for a command that has not run before, if the
// sellers have enough stake for them.
func DefaultTerms(st *raftfsm.State, pool *build.Pool) (*build.Terms, error) {
	return termsDeclaring(st, pool, 0)
}

// OrdinaryTerms returns the terms for which every seller should have the stake. They are DefaultTerms, but declare at most
// a minute.
func OrdinaryTerms(st *raftfsm.State, pool *build.Pool) (*build.Terms, error) {
	return termsDeclaring(st, pool, buildsize.FirstGuess.Milliseconds())
}

// termsDeclaring returns the terms of a first build. In a spot pool they declare at most atMostMillis, unless that is 0.
func termsDeclaring(st *raftfsm.State, pool *build.Pool, atMostMillis int64) (*build.Terms, error) {
	order := buildterms.Request{Validators: buildterms.DefaultValidators}
	order.Action.Root, order.Action.TimeoutMillis = build.PlatformHost, buildterms.DefaultTimeout.Milliseconds()
	estimate := buildsize.FirstBuild(pool, order.Action.TimeoutMillis)
	estimate.AtMost = atMostMillis
	fees := &st.Genesis().Params
	info := &gavelv1.InfoResponse{
		Rules: uint32(st.Rules()), FarmMillis: st.Now(),
		AuctioneerFee: int64(fees.AuctioneerFee), ValidatorFee: int64(fees.ValidatorFee), UploadFee: int64(fees.UploadFee),
	}
	shown := &gavelv1.Pool{Name: pool.Name, Lane: pool.Lane.String(), Reserve: int64(pool.Batch.Reserve), Metered: pool.Batch.Metered, Rules: wire.Encode(pool), SpotRate: int64(st.SpotRate(pool))}
	return order.InPool(info, shown, estimate)
}

// firstBuild has the terms that gavel submit tries for a command that has not run before.
type firstBuild struct {
	usual *build.Terms
	// shortest is the last resort if the sellers lack the stake for usual. It is nil if gavel submit declares no less in the pool.
	shortest *build.Terms
}

func newFirstBuild(st *raftfsm.State, pool *build.Pool) (f *firstBuild, err error) {
	f = new(firstBuild)
	if f.usual, err = DefaultTerms(st, pool); err == nil && buildsize.LimitFollowsPrice(pool) {
		f.shortest, err = termsDeclaring(st, pool, 1)
	}
	return f, err
}

// prospect predicts what becomes of the build on a platform, after a departure. The zero departure changes nothing.
func (f *firstBuild) prospect(st *raftfsm.State, d build.Departure, platform string) build.Prospect {
	p := prospectOn(st, d, *f.usual, platform)
	if p.Obstacle.Code != build.CodeTooFew || f.shortest == nil {
		return p
	}
	if shorter := prospectOn(st, d, *f.shortest, platform); begins(shorter) {
		return shorter
	}
	return p
}

func prospectOn(st *raftfsm.State, d build.Departure, t build.Terms, platform string) build.Prospect {
	t.Platform = platform
	return st.ProspectAfter(d, &t)
}
