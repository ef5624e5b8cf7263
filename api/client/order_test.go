package client

import (
	"slices"
	"strings"
	"testing"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

func TestParseOutputs(t *testing.T) {
	got, err := cleanPaths("output", []string{"out/b", "./a", "out/b/", "a"})
	if err != nil || !slices.Equal(got, []string{"a", "out/b"}) {
		t.Errorf("got %q, %v", got, err)
	}
	for _, bad := range [][]string{{""}, {".."}, {"/etc/passwd"}, {"a/../../b"}, {"."}, {"a\x00b"}} {
		if got, err := cleanPaths("output", bad); err == nil {
			t.Errorf("cleanPaths(%q) = %q", bad, got)
		}
	}
}

// A maximum price that a batch pool cannot keep is refused with the sum it comes
// from and the ways out; none given, it is that sum.
func TestBatchPrice(t *testing.T) {
	for _, c := range []struct {
		metered bool
		reserve escrow.Credits
		timeout int64
		given   escrow.Credits // 0: none
		want    escrow.Credits
		says    string
	}{
		{metered: true, reserve: 2 * escrow.One, timeout: 3000, want: 6 * escrow.One},
		{metered: true, reserve: 2 * escrow.One, timeout: 3000, given: 7 * escrow.One, want: 7 * escrow.One},
		{metered: true, reserve: 2 * escrow.One, timeout: 3000, given: 3 * escrow.One,
			says: "--max-price 3 is below 6, the most that a build can cost in pool p (the reserve price of 2 per core-second for the full --timeout of 3s). Give --max-price 6, or a shorter --timeout"},
		{reserve: 2 * escrow.One, timeout: 3000, given: escrow.One, says: "--max-price 1 is below 2, the reserve price of pool p. Give --max-price 2"},
		{reserve: 2 * escrow.One, timeout: 3000, want: 2 * escrow.One},
		{metered: true, reserve: 1 << 48, timeout: build.MaxTimeoutMillis, says: "give a shorter --timeout"},
	} {
		o := &Order{}
		if c.given > 0 {
			o.MaxPrice = &c.given
		}
		o.Action.TimeoutMillis = c.timeout
		price, err := o.batchPrice("p", &build.BatchRules{Reserve: c.reserve, Metered: c.metered})
		if c.says == "" && (err != nil || price != c.want) || c.says != "" && (err == nil || !strings.Contains(err.Error(), c.says)) {
			t.Errorf("%+v: %v, %v", c, price, err)
		}
	}
}
