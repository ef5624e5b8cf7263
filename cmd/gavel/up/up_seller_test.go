package up

import (
	"cmp"
	"strings"
	"testing"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/farmdir"
	"gavel/internal/farmdir/newfarm"
	"gavel/internal/testkit/files"
	"gavel/raftfsm/escrow"
	"gavel/worker"
)

// startSeller does what gavel up does with its flags before it starts a node.
func startSeller(t *testing.T, dir farmdir.Dir, line string) error {
	c := Command()
	if err := c.ParseFlags(strings.Fields(line)); err != nil {
		t.Fatal(err)
	}
	m := new(machine)
	m.Dir = dir
	defer m.Unlock()
	return m.open(t.Context(), c, new(newfarm.Settings), new(machineFlags))
}

func TestALaterStartKeepsOrChangesASellersOffer(t *testing.T) {
	const config = `{"name": "ada", "dir": ".", "key_file": "key", "endpoints": ["192.0.2.1:7300"], "pool": "default", "operator": "o", "machine": "m", "slots": 3, "rate": "0.011", "stake": "40"}`
	for _, c := range []struct{ line, staked, want string }{
		{"", "true", "0.011 40"},
		{"--rate 0.012 --stake 40", "true", "0.011 40"}, // the first line again, after an edit of the file
		{"--rate 0.013", "true", "0.013 40"},
		{"--stake 60", "false", "0.011 60"},
		{"--stake 60", "true", "--stake counts only until the worker has a stake"},
	} {
		dir := farmdir.Dir(t.TempDir())
		files.Write(t, string(dir), map[string]string{"worker/worker.json": config, recordName: `{"flags": {"rate": "0.012", "stake": "40"}, "staked": ` + c.staked + `}`})
		if err := startSeller(t, dir, c.line); err != nil {
			if !strings.HasPrefix(err.Error(), c.want) {
				t.Errorf("%q gives %q, want %q", c.line, err, c.want)
			}
			continue
		}
		if err := startSeller(t, dir, ""); err != nil {
			t.Fatal(err)
		}
		w, err := worker.ReadConfig(workerConfig(dir))
		if err != nil {
			t.Fatal(err)
		}
		if got := escrow.Credits(*w.Rate).String() + " " + escrow.Credits(w.Stake).String(); got != c.want || w.Slots != 3 {
			t.Errorf("after %q, rate and stake are %s with %d slots, want %s with 3", c.line, got, w.Slots, c.want)
		}
	}
}

// A price in the configuration went on deciding the bids, while the seller was told her new rate.
func TestANewRateReplacesASellersOtherPrices(t *testing.T) {
	const config = `{"name": "ada", "dir": ".", "key_file": "key", "endpoints": ["192.0.2.1:7300"], "pool": "default", "operator": "o", "machine": "m", "stake": "40", `
	for _, price := range []string{"price", "price_per_second", "ask", "ask_per_second"} {
		for line, kept := range map[string]bool{"--rate 0.013": false, "--stake 60": true} {
			dir := farmdir.Dir(t.TempDir())
			files.Write(t, string(dir), map[string]string{"worker/worker.json": config + `"` + price + `": "2"}`})
			if err := startSeller(t, dir, line); err != nil {
				t.Fatal(err)
			}
			w, err := worker.ReadConfig(workerConfig(dir))
			if err != nil {
				t.Fatal(err)
			}
			if has := cmp.Or(w.Price, w.PricePerSecond, w.Ask, w.AskPerSecond) != nil; has != kept {
				t.Errorf("after %s, the worker has its %s: %v, want %v", line, price, has, kept)
			}
		}
	}
}

func TestASellerIsToldHerNextStep(t *testing.T) {
	const one = int64(escrow.One)
	for want, change := range map[string]func(*sellerState){
		"pay 100 credits to the farm's treasurer, with the reference ada": func(*sellerState) {},
		"pay 1 credits to the farm's treasurer":                           func(s *sellerState) { s.books.Available = 99 * one },
		"gavel account mint ada 100":                                      func(s *sellerState) { s.books.Treasurer = nil },
		"start it with --rate 0.02":                                       func(s *sellerState) { s.config.Rate = new(worker.Amount(one)) },
		"start it with --stake 100":                                       func(s *sellerState) { s.config.Stake = worker.Amount(5 * one) },
		"gavel worker stake ada 100":                                      func(s *sellerState) { s.stakesItself = false },
		"gavel account payout all --farm spare":                           func(s *sellerState) { s.books.Stake, s.farmFlag = 100*one, " --farm spare" },
		"the market lacks 2 sellers":                                      func(s *sellerState) { s.books.Stake, s.lacking = 100*one, 2 },
		"gavel account payout all asks":                                   func(s *sellerState) { s.books.Stake = 100 * one },
	} {
		s := &sellerState{
			config: &worker.Config{Name: "ada", Rate: new(worker.Amount(one / 100)), Stake: worker.Amount(100 * one)},
			books:  &gavelv1.BooksResponse{Name: "ada", Treasurer: []byte{1}},
			needed: 14 * escrow.One, highestRate: escrow.One / 50, stakesItself: true,
		}
		change(s)
		got := strings.Join(s.advice(), "\n")
		if !strings.Contains(got, want) || strings.Contains(got, "warning") != strings.HasPrefix(want, "start it") {
			t.Errorf("the advice is %q, want %q", got, want)
		}
	}
}

func TestASellerWhoCanTakeHerUnstakeBackNeedsNoDeposit(t *testing.T) {
	s := &sellerState{
		config: &worker.Config{Name: "ada", Stake: worker.Amount(100 * escrow.One)}, books: &gavelv1.BooksResponse{Name: "ada", Treasurer: []byte{1}},
		needed: 14 * escrow.One, withdrawn: 100 * escrow.One,
	}
	if got := strings.Join(s.advice(), "\n"); strings.Contains(got, "treasurer") || !strings.Contains(got, "gavel worker stake ada 100") {
		t.Errorf("the advice is %q", got)
	}
}
