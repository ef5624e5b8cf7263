package build

import (
	"testing"

	"gavel/raftfsm/escrow"
)

func TestGoingPrice(t *testing.T) {
	sale := func(seller byte, price escrow.Credits) Sale { return Sale{At: 1, Seller: ID{seller}, Price: price} }
	honest := []Sale{sale(1, 10), sale(2, 11), sale(3, 12), sale(4, 13), sale(5, 14), sale(6, 15)}
	var bought Sales // two of eight sellers buy from themselves, as much as they like
	for i := range byte(100) {
		bought.Add(sale(7+i%2, 1_000_000))
	}
	if n := len(bought.List); n != 2*maxSalesEach {
		t.Fatalf("%d sales of two sellers are kept", n)
	}
	for _, c := range []struct {
		name string
		now  int64
		all  []Sale
		want escrow.Credits
	}{
		{"nothing sold", 2, nil, 0},
		{"ordinary", 2, honest, 13},
		{"a day later", 1 + saleMillis, honest, 0},
		{"with a coalition", 2, append(bought.List, honest...), 14},
		{"free builds", 2, []Sale{sale(1, 0), sale(2, 0)}, 0},
	} {
		if got := weightedMedianPrice(c.now, c.all); got != c.want {
			t.Errorf("%s: %d, want %d", c.name, got, c.want)
		}
	}
}
