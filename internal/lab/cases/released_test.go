package cases

import (
	"strings"
	"testing"
)

// releasedCase has every key that a case could have at commit 4ff4668. No rule takes all of
// them; vectors_test.go shows what each rule makes of its own.
const releasedCase = `{
	"id": "i", "rule": "r", "source": "s", "note": "n", "expect": {}, "float": true, "tolerance": 0.5,
	"seller_bids": [{
		"id": "a", "value": 1, "price": 1, "capacity": 1, "domain": "d",
		"prepaid": 1, "price_total": 1, "quantity": 1, "revealed": true,
		"first": 1, "last": 1, "per_period": 1, "prices": {"b": 1}
	}],
	"buyer_bids": [{"id": "a"}], "reserve": 1, "cap": 1, "floor": 1,
	"realized": 1, "c_l": 1, "reported_scores": {"a": 1}, "winner_value": 1, "winner_cost": 1,
	"units": 1, "pricing": "vcg", "slots": 1, "supply": 1, "builds": [{"id": "b", "price": 1}],
	"periods": 1, "held": [["a", 1, 1]], "bid": ["a", 1, 1],
	"tickets": [{"owner": "o", "key": "k", "tickets": 1, "most": 1}], "draws": 1,
	"N": 1, "c": 1, "k": 1, "panel": 1, "R": 1, "X": 1, "sample_ppm": 1,
	"rows": [{"N": 1, "c": 1, "k": 1, "all_colluding_numerator": 1, "denominator": 1, "ppm_floor": 1}],
	"seed_hex": "00",
	"values": [0.5], "bids": [0.5], "alpha": 0.5, "eps": 0.5, "n": 1, "V": 0.5, "Vmax": 0.5, "pool": 0.5,
	"improvements": 0.5, "own": 0.5, "reserved": 0.5, "improvement": 0.5
}`

// Read refuses keys that it does not know, and knows all of these.
func TestPromisedCase(t *testing.T) {
	if _, err := Read(strings.NewReader(releasedCase)); err != nil {
		t.Error(err)
	}
}
