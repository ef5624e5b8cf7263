package payments

import (
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"gavel/api"
	"gavel/internal/base/durable"
	"gavel/internal/money/bank"
	"gavel/internal/testkit/fsmtest"
	"gavel/internal/testkit/longtest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// effects are all that a command or the loop does to the farm, the bank's folder or the screen. The steps at
// which the simulation kills are before and after each.
var effects = []string{"deposit", "transfer", "payout", "report", "cancelled", "sent", "order's file", "order's record", "paid", "returned"}

// killed is the panic that ends a simulated process.
type killed struct{}

// recorded is a command that the farm has carried out, or that is still on its way.
type recorded struct {
	by string
	build.Command
}

// simulation runs the real loop, spender and folder bank against the real state machine.
type simulation struct {
	*world
	random *rand.Rand
	folder bank.Folder
	notes  string

	target   int // kills at each step
	kills    map[string]int
	replays  int
	recorded []recorded
	// waiting is the request for whose answer a process waits. Nobody signs it anew meanwhile: of a user, that
	// would be a second order (TestTwinTakesTheNextNumber).
	waiting [16]byte
	loops   [2]*Treasurer
	nested  bool // the second loop is running

	// The naive books: what really came in, what users wanted, and what a person has paid.
	files   []string // each statement of the bank
	has     map[string]escrow.Credits
	orders  map[string]uint64
	paid    map[string]bool
	in, out escrow.Credits
}

// step is a moment at which the running process may die. Somebody always replays a command then.
func (s *simulation) step(name string) {
	s.replay()
	if s.kills[name] < s.target && s.random.IntN(3) == 0 {
		s.kills[name]++
		panic(killed{})
	}
}

// replay sends a recent or an old command again: its bytes, or its payload under a new signature.
func (s *simulation) replay() {
	span := len(s.recorded)
	if span == 0 {
		return
	}
	if s.random.IntN(2) == 0 {
		span = min(span, 4)
	}
	r := s.recorded[len(s.recorded)-1-s.random.IntN(span)]
	if r.Request != s.waiting && s.random.IntN(2) == 0 {
		r.Command = s.Sign(fsmtest.Key(r.by), r.Type, r.Payload)
	}
	s.Apply(r.Command)
	s.replays++
}

// process runs something until it ends or is killed.
func process(run func()) (ended bool) {
	defer func() {
		if p := recover(); p != nil && p != (killed{}) {
			panic(p)
		}
	}()
	run()
	return true
}

// command carries a command to the farm. One whose sender dies may still arrive at any later time.
func (s *simulation) command(by string, m build.Command) (build.Outcome, error) {
	effect := m.Type.String()
	if step := new(build.PayoutStep); m.Type == build.TypePayoutStep && wire.Decode(m.Payload, step) == nil {
		effect = step.State.String()
	}
	if by == TreasurerName && !s.nested && s.random.IntN(4) == 0 { // the others go on meanwhile
		s.nested = true
		s.cancel()
		s.round(1)
		s.clerk()
		s.nested = false
	}
	s.recorded = append(s.recorded, recorded{by, m})
	s.waiting = m.Request
	s.step("before " + effect)
	out := s.Apply(m)[0]
	s.step("after " + effect)
	if s.target > 0 && s.random.IntN(10) == 0 {
		return out, api.ErrOutcomeUnknown
	}
	return out, nil
}

func (s *simulation) write(path string, content []byte) error {
	effect := "order's record"
	if strings.HasSuffix(path, ".csv") {
		effect = "order's file"
	}
	s.step("before " + effect)
	err := durable.File{Temp: ".order-*", New: true, Sync: durable.SyncNothing}.Write(path, content)
	s.step("after " + effect)
	return err
}

// round runs a round of one of two loops. A loop that is killed starts without any memory.
func (s *simulation) round(i int) {
	if s.loops[i] == nil {
		s.loops[i] = &Treasurer{Farm: as{s.world, TreasurerName}, Bank: s.folder, Dir: s.folder.Misnamed()}
	}
	if !process(func() {
		if r, err := s.loops[i].Round(s.t.Context()); len(r.Problems) > 0 || err != nil && !errors.Is(err, api.ErrOutcomeUnknown) {
			s.t.Fatal(err, r.Problems)
		}
	}) {
		s.loops[i] = nil
	}
}

func (s *simulation) user() string { return users[s.random.IntN(len(users))] }

// statement puts a file with one payment into the folder.
func (s *simulation) statement(n int) {
	check(s.t, os.WriteFile(filepath.Join(s.folder.Dir, "incoming", fmt.Sprint(n, ".csv")), []byte(s.files[n]), 0o644))
}

// receive lets money arrive. Booked statements are cleared away, and now and then an old one comes back.
func (s *simulation) receive(name string, amount escrow.Credits) {
	s.files = append(s.files, fmt.Sprintf("reference,account,amount\nR%d,%s,%s\n", len(s.files), name, amount))
	s.has[name], s.in = s.has[name]+amount, s.in+amount
	old, err := filepath.Glob(filepath.Join(s.folder.Dir, "incoming", "*"))
	check(s.t, err)
	for _, path := range old {
		s.FSM.Read(func(st *raftfsm.State) {
			if _, booked := st.Deposited("R" + strings.TrimSuffix(filepath.Base(path), ".csv")); booked > 0 {
				check(s.t, os.Remove(path))
			}
		})
	}
	s.statement(len(s.files) - 1)
	s.statement(s.random.IntN(len(s.files)))
}

// spend is a user who runs the same command until it has reported. Amounts repeat, so equal orders follow each other.
func (s *simulation) spend(from, to string) {
	order := build.Spend{Amount: escrow.Credits(1+s.random.IntN(2)) * escrow.One}
	if to != "" {
		order.To = idOf(to)
		s.has[from], s.has[to] = s.has[from]-order.Amount, s.has[to]+order.Amount
	}
	s.orders[from]++
	for err := api.ErrOutcomeUnknown; err != nil; {
		process(func() {
			_, err = Spender{as{s.world, from}, s.notes}.Spend(s.t.Context(), order, func(Spent) error {
				s.step("before report")
				s.step("after report")
				return nil
			})
		})
		if err != nil && !errors.Is(err, api.ErrOutcomeUnknown) {
			s.t.Fatal(err)
		}
	}
}

func (s *simulation) open(name string) (n int) {
	for _, p := range s.own(name).Payouts {
		if p.State == "held" || p.State == "sent" {
			n++
		}
	}
	return n
}

// cancel is a user who tries to take back its newest payout, however far that is.
func (s *simulation) cancel() {
	name := s.user()
	if list := s.own(name).Payouts; len(list) > 0 && s.random.IntN(2) == 0 {
		process(func() { _ = Step(s.t.Context(), as{s.world, name}, list[len(list)-1], build.PayoutCancelled) })
	}
}

// clerk pays or refuses each order that it finds, and moves its file.
func (s *simulation) clerk() {
	paths, err := filepath.Glob(filepath.Join(s.folder.Dir, "outgoing", "*.csv"))
	check(s.t, err)
	for _, path := range paths {
		raw, err := os.ReadFile(path)
		check(s.t, err)
		cells, to := strings.Split(strings.Split(string(raw), "\n")[1], ","), bank.Refused
		if s.random.IntN(3) > 0 {
			amount, err := escrow.Parse(cells[2])
			check(s.t, err)
			if s.paid[cells[0]] {
				s.t.Fatalf("%s is paid twice", cells[0])
			}
			to, s.paid[cells[0]], s.has[cells[1]], s.out = bank.Paid, true, s.has[cells[1]]-amount, s.out+amount
		}
		check(s.t, os.Rename(path, filepath.Join(s.folder.Dir, to, filepath.Base(path))))
	}
}

// drain ends all that is open, without kills.
func (s *simulation) drain() {
	target := s.target
	s.target = 0
	s.round(0)
	s.clerk()
	s.round(0)
	s.target = target
}

func (s *simulation) enough() bool {
	return len(s.kills) == 2*len(effects) && slices.Min(slices.Collect(maps.Values(s.kills))) == s.target
}

// Processes die before and after each of their effects, two loops run at once, and commands of any age come
// again. make sim-money runs 1,000 kills at each step.
func TestKillsAndReplays(t *testing.T) {
	s := &simulation{
		world: newWorld(t), random: rand.New(rand.NewPCG(longtest.Seed(t), 0)), folder: bank.Folder{Dir: t.TempDir()}, notes: t.TempDir(),
		target: longtest.Runs(1000, 20), kills: map[string]int{}, has: map[string]escrow.Credits{}, orders: map[string]uint64{}, paid: map[string]bool{},
	}
	check(t, s.folder.Init())
	check(t, os.WriteFile(filepath.Join(s.folder.Dir, "payees.csv"), []byte("account,destination\nalice,A\nbob,B\n"), 0o644)) // carol's are refused
	s.folder.Write, s.around = s.write, s.command
	for _, name := range users {
		s.receive(name, 1_000_000*escrow.One)
	}
	s.drain()
	for turn := 0; !s.enough(); turn++ {
		if turn > 50*s.target {
			t.Fatalf("some steps are never reached: %v", s.kills)
		}
		s.receive(s.user(), escrow.Credits(1+s.random.IntN(100))*escrow.One/4)
		if from, to := s.user(), s.user(); from != to {
			s.spend(from, to)
		}
		if name := s.user(); s.open(name) < 4 {
			s.spend(name, "")
		}
		s.cancel()
		s.round(0)
		s.clerk()
		s.round(0)
		s.Tick(60_000)
		if turn%50 == 0 {
			s.Restart()
		}
	}
	s.drain()
	s.compare()
	if t.Failed() {
		return
	}
	t.Logf("%d kills at each of %d steps, %d replays; %d deposits, %d transfers and payouts, %d paid by the bank: none twice, none lost",
		s.target, len(s.kills), s.replays, len(s.files), s.orders["alice"]+s.orders["bob"]+s.orders["carol"], len(s.paid))
}

// compare holds the farm to the naive books.
func (s *simulation) compare() {
	for _, name := range users {
		if own := s.own(name); escrow.Credits(own.Available) != s.has[name] || own.NextNumber != s.orders[name]+1 || s.open(name) > 0 {
			s.t.Errorf("%s has %v after %d orders, and %d open payouts; want %v after %d", name, escrow.Credits(own.Available), own.NextNumber-1, s.open(name), s.has[name], s.orders[name])
		}
	}
	s.FSM.Read(func(st *raftfsm.State) {
		check(s.t, st.Ledger().Check())
		if l := st.Ledger(); l.Minted() != s.in || l.Burned() != s.out {
			s.t.Errorf("the farm has booked deposits of %v and payouts of %v, the bank %v and %v", l.Minted(), l.Burned(), s.in, s.out)
		}
	})
}
