package build

import (
	"encoding/hex"
	"fmt"
	"testing"

	"gavel/raftfsm/wire"
)

func rateVectors() []vector {
	coded := func(r wire.Record) string { return hex.EncodeToString(wire.Encode(r)) }
	rules, terms := DefaultRateRules(), sampleTerms()
	terms.Size = Size{Millis: 5_000, CPUMillis: 1_500, MemoryBytes: 8 << 30, Rows: 3}
	settings := Settings{OwnFees: true, AuctioneerFee: 1, ValidatorFee: 2, UploadFee: 3, BiddingMillis: 500, Chance: 4}
	work := Work{Millis: 4_321, Salted: fill(9)}
	blinded := work.blind(fill(8))
	return []vector{
		{"size: 5000 ms, 1.5 cores, 8 GiB, 3 rows", coded(&terms.Size)},
		{"terms with that size", coded(&terms)},
		{"settings: fees of 1, 2 and 3, 500 ms for bids, a chance among 4", coded(&settings)},
		{"rate rules: the default ones", coded(&rules)},
		{"pool rate: the default rules, shares default, a chance among 4", coded(&Pool{Name: "rate", Lane: LaneRate, Domain: DomainOperator, Shares: "default", Rate: rules, Settings: Settings{Chance: 4}})},
		{"cost: those rules and that size, rate 1234, 4321 ms", fmt.Sprintf("%016x", int64(rules.Cost(1_234, terms.Size, 4_321)))},
		{"work: 4321 ms, salted 09…", coded(&work)},
		{"work: nonce 08…, 4321 ms, salted 09…", hex.EncodeToString(blinded[:])},
	}
}

// A claim ends with the last of plan, kind and size that it has, so that each has one encoding.
func TestClaimKeepsItsSize(t *testing.T) {
	for i := range 8 {
		var want Claim
		if i&1 != 0 {
			want.LeftOut = ".t"
		}
		if i&2 != 0 {
			want.Kind = "arm"
		}
		if i&4 != 0 {
			want.Size = Size{Millis: 50, CPUMillis: 1_000}
		}
		raw := wire.Encode(&want)
		if got, err := DecodeClaim(raw, NewestRules); err != nil || got.LeftOut != want.LeftOut || got.Kind != want.Kind || got.Size != want.Size {
			t.Errorf("%+v became %+v: %v", want, got, err)
		}
		if _, err := DecodeClaim(raw, RulesGuarded); (err == nil) != (i == 0) {
			t.Errorf("%+v under rules 8: %v", want, err)
		}
		if _, err := DecodeClaim(append(raw, 0, 0, 0, 0), NewestRules); err == nil {
			t.Errorf("%+v is taken with an empty part behind it", want)
		}
	}
}
