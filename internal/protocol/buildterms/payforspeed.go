package buildterms

import (
	"math/big"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// setValueOfSpeed sets t.Value so that the requester's offer falls over time, if the order sets WorthPerMinute.
func (r *Request) setValueOfSpeed(t *build.Terms, pool *gavelv1.Pool) error {
	if r.WorthPerMinute == nil {
		return nil
	}
	if lane, _ := build.ParseLane(pool.Lane); !lane.Auctions() {
		return refusal.Malformed("--worth-per-minute needs a pool with an auction for each build (lane spot or lease), but pool %s has the lane %s: leave the flag out, or choose another --pool", pool.Name, pool.Lane)
	}
	if err := CheckAmount("worth-per-minute", *r.WorthPerMinute, 0, MaxAmount); err != nil {
		return err
	}
	t.Value = fallingValue(t.Reserve, *r.WorthPerMinute, t.TimeoutMillis+startMillis)
	return nil
}

// startMillis is the time allowed for the auction and for fetching inputs, in addition to the command's run time.
const startMillis = 60_000

// fallingValue returns a step function that starts at `maximum` and falls by about perMinute each minute. It stops falling at the value 0 or at the
// time lastMillis, whichever comes first. The start time of step i grows with i², so the early steps are narrow enough to distinguish short builds.
func fallingValue(maximum, perMinute escrow.Credits, lastMillis int64) auction.ValueFunction {
	v := auction.Constant(maximum)
	if perMinute <= 0 || maximum <= 0 {
		return v
	}
	zero := new(big.Int).Mul(big.NewInt(int64(maximum)), big.NewInt(60_000))
	zero.Add(zero, big.NewInt(int64(perMinute)-1)).Div(zero, big.NewInt(int64(perMinute)))
	if zero.Cmp(big.NewInt(lastMillis)) < 0 {
		lastMillis = zero.Int64()
	}
	const n = auction.MaxSteps - 1
	for i := int64(1); i <= n; i++ {
		start := lastMillis * i * i / (n * n)
		lost, err := perMinute.MulDivFloor(start, 60_000)
		if err != nil {
			lost = maximum
		}
		if value := max(0, maximum-lost); value < v.Steps[len(v.Steps)-1].Value {
			v.Steps = append(v.Steps, auction.Step{StartMillis: uint64(start), Value: value})
		}
	}
	return v
}
