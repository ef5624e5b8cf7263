package statement

import (
	"bytes"
	"cmp"
	"encoding/csv"
	"encoding/hex"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
	"gavel/verify/audit"
	"gavel/verify/logleaves"
	"gavel/verify/tlog"
)

// MaxBytes bounds the CSV of a statement, which is kept in memory. That is about three million lines.
const MaxBytes = 512 << 20

// Books accumulates the statement lines and totals of some accounts for one month, while the farm's log is replayed.
type Books struct {
	month    Month
	accounts []raftfsm.ID // sorted; empty for all
	through  uint64       // later entries do not count; 0 for no such bound

	owners owners
	sums   map[raftfsm.ID]*Account
	teams  map[string]*Team
	text   bytes.Buffer
	csv    *csv.Writer
	err    error
	bought []boughtBuild // in the order of their lines

	state   *raftfsm.State // after the newest entry, also one beyond through
	invoice Invoice        // its fields about the log, as of the last entry that counts
	later   int            // lines of the month in entries beyond through
}

// NewBooks returns empty Books for the given accounts, or for all accounts if none are given.
func NewBooks(month Month, accounts ...raftfsm.ID) *Books {
	accounts = slices.Compact(slices.SortedFunc(slices.Values(accounts), wire.Compare32))
	b := &Books{month: month, accounts: accounts}
	b.Begin(nil, nil)
	return b
}

// Period returns the part of the log that an audit must replay for b.
func (b *Books) Period(states tlog.Source) *audit.Period {
	return &audit.Period{Month: b.month.start, States: states, Begin: b.Begin}
}

// Begin resets b, so that a replay of the log can start from the farm state s. That state must be from before the
// statement's month. e is the published part of the log (the epoch) that ends with s. If s is nil, the replay starts
// from the farm's beginning.
func (b *Books) Begin(s *raftfsm.State, e *logleaves.Epoch) {
	*b = Books{month: b.month, accounts: b.accounts, owners: owners{}, sums: map[raftfsm.ID]*Account{}, teams: map[string]*Team{}, state: s}
	b.csv = csv.NewWriter(&b.text)
	b.err = b.csv.Write(header)
	if s != nil {
		b.invoice.Entry, b.invoice.Chain, b.invoice.Until = e.Last, hex.EncodeToString(e.Chain[:]), time.UnixMilli(e.WallMillis).UTC().Truncate(time.Second)
		b.setOpeningBalances(s)
	}
}

// Observe processes the next entry of the log. It can be passed to an audit as its observer.
func (b *Books) Observe(s *raftfsm.State, a *raftfsm.Applied) {
	if b.err == nil {
		b.err = b.observe(s, a)
	}
}

func (b *Books) observe(s *raftfsm.State, a *raftfsm.Applied) error {
	if b.state == nil {
		first, err := raftfsm.NewReplay(s.Genesis())
		if err != nil {
			return err
		}
		b.setOpeningBalances(first.State())
	}
	b.state = s
	lines, err := b.owners.linesOf(s, a)
	if err != nil {
		return err
	}
	at := time.UnixMilli(cmp.Or(a.WallMillis, s.Genesis().CreatedWallMillis)).UTC() // no tick may have come yet
	lines = slices.DeleteFunc(lines, func(l *line) bool { return !b.keeps(l.account) || b.month.Compare(at) > 0 })
	if b.through > 0 && a.Index > b.through {
		b.later += len(lines)
		return nil
	}
	b.invoice.Entry, b.invoice.Chain, b.invoice.Until = a.Index, hex.EncodeToString(a.Chain[:]), at.Truncate(time.Second)
	for _, l := range lines {
		if err := b.add(s, l, at); err != nil {
			return err
		}
	}
	if a.Index == b.through {
		b.updateNames(s)
	}
	return nil
}

// setOpeningBalances records what each account owns in s, the first state of the replay, as its opening balance.
func (b *Books) setOpeningBalances(s *raftfsm.State) {
	for _, live := range s.Live() {
		id := build.EscrowID(live.ID)
		if a, _ := s.Ledger().Account(id); a.Available+a.Held > 0 || live.Terms.Budget+live.Terms.Priority > 0 {
			b.owners[id] = b.owners.ownerOf(s, live.Requester)
		}
	}
	for _, a := range s.Ledger().Accounts() {
		if owner, has := b.owners.ownerOf(s, a.ID), a.Available+a.Held+a.Stake; has != 0 && b.keeps(owner) {
			b.sum(s, owner).Opening += has
		}
	}
}

// updateNames sets the name in each account's totals to the account's name in s, so that names do not depend on where the
// replay began.
func (b *Books) updateNames(s *raftfsm.State) {
	for _, id := range b.accounts {
		b.sum(s, id)
	}
	for id := range b.sums {
		b.sum(s, id)
	}
}

func (b *Books) keeps(account raftfsm.ID) bool {
	_, named := slices.BinarySearchFunc(b.accounts, account, wire.Compare32)
	return named || len(b.accounts) == 0 && account != raftfsm.ID{} // zeros are the outside, of a mint or a burn
}

func (b *Books) sum(s *raftfsm.State, account raftfsm.ID) *Account {
	if b.sums[account] == nil {
		b.sums[account] = &Account{ID: hex.EncodeToString(account[:]), Name: s.Name(account), first: s.Name(account), Kinds: map[string]escrow.Credits{}}
	} else if a, open := s.Account(account); open {
		b.sums[account].Name = a.Name
	}
	return b.sums[account]
}

// add records a statement line. A line from before the month only changes the account's opening balance.
func (b *Books) add(s *raftfsm.State, l *line, at time.Time) (err error) {
	sum := b.sum(s, l.account)
	if b.month.Compare(at) < 0 {
		sum.Opening, err = sum.Opening.Add(l.amount)
		return err
	}
	if sum.Kinds[l.kind], err = sum.Kinds[l.kind].Add(l.amount); err != nil {
		return err
	}
	var team string
	if l.kind == kindBuild {
		if team, err = b.addUsage(s, l, sum); err != nil {
			return err
		}
	}
	b.invoice.Lines++
	if b.text.Len() > MaxBytes {
		return fmt.Errorf("the statement is larger than %d MiB: ask for fewer accounts", MaxBytes>>20)
	}
	if err := l.write(b.csv, s, at, team); err != nil || l.kind != kindBuild {
		return err
	}
	b.csv.Flush()
	b.bought = append(b.bought, boughtBuild{id: l.build, account: sum, cost: -l.amount, lineEnd: b.text.Len()})
	return nil
}

// addUsage adds a build to the usage totals of its account and of its requester's team. It returns the team's name, or ""
// if there is none.
func (b *Books) addUsage(s *raftfsm.State, l *line, sum *Account) (team string, err error) {
	requester := l.account
	if record, ok := s.Build(l.build); ok {
		requester = record.Requester // a CI job may be in another team than its payer
	}
	if team = s.ListedTeam(requester); team == "" {
		return "", sum.Usage.add(l)
	}
	if b.teams[team] == nil {
		b.teams[team] = &Team{Name: team}
	}
	return team, errors.Join(sum.Usage.add(l), b.teams[team].Usage.add(l))
}

func (u *Usage) add(l *line) (err error) {
	u.Builds++
	u.CoreMillis += l.coreMillis
	u.RebuildCoreMillis += l.rebuildMillis
	u.Cost, err = u.Cost.Sub(l.amount)
	return err
}

// Covers reports whether b has processed the log up to the entry with this index, or past the end of its month.
func (b *Books) Covers(index uint64) bool {
	return b.invoice.Entry >= index || b.month.Compare(b.invoice.Until) > 0
}

// Close returns the invoice, without an issuer, and its lines as CSV. The lines name no project, job or commit; see Name.
func (b *Books) Close() (*Invoice, []byte, error) {
	b.csv.Flush()
	if b.err != nil {
		return nil, nil, b.err
	}
	if b.state == nil {
		return nil, nil, errors.New("the log has no published entry yet: try again in a few seconds")
	}
	v, cluster := b.invoice, b.state.Cluster()
	v.Cluster, v.Currency, v.Simulated = hex.EncodeToString(cluster[:]), b.state.Genesis().Currency, b.state.Genesis().Simulated
	v.Month, v.Complete, v.All = b.month.String(), b.month.Compare(v.Until) > 0, len(b.accounts) == 0
	if b.through == 0 {
		b.updateNames(b.state)
	}
	v.Accounts, v.Teams = []Account{}, []Team{}
	for _, sum := range b.sums {
		var err error
		sum.Closing = sum.Opening
		for _, kind := range slices.Sorted(maps.Keys(sum.Kinds)) {
			if sum.Closing, err = sum.Closing.Add(sum.Kinds[kind]); err != nil {
				return nil, nil, err
			}
		}
		if !v.All || sum.Opening != 0 || len(sum.Kinds) > 0 {
			v.Accounts = append(v.Accounts, *sum)
		}
	}
	slices.SortFunc(v.Accounts, func(a, b Account) int { return cmp.Or(cmp.Compare(a.Name, b.Name), cmp.Compare(a.ID, b.ID)) })
	for _, name := range slices.Sorted(maps.Keys(b.teams)) {
		v.Teams = append(v.Teams, *b.teams[name])
	}
	return &v, b.text.Bytes(), nil
}
