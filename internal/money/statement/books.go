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
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// MaxBytes bounds the CSV of a statement, which is kept in memory. That is about three million lines.
const MaxBytes = 512 << 20

// Books keeps the books of some accounts for one month while a log is replayed.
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

	state   *raftfsm.State // after the newest entry, also one beyond through
	invoice Invoice        // its fields about the log, as of the last entry that counts
	later   int            // lines of the month in entries beyond through
}

// NewBooks begins the books of these accounts, or of all if there are none.
func NewBooks(month Month, accounts ...raftfsm.ID) *Books {
	accounts = slices.Compact(slices.SortedFunc(slices.Values(accounts), wire.Compare32))
	b := &Books{month: month, accounts: accounts, owners: owners{}, sums: map[raftfsm.ID]*Account{}, teams: map[string]*Team{}}
	b.csv = csv.NewWriter(&b.text)
	b.err = b.csv.Write(header)
	return b
}

// Observe takes the next entry of the log, from its first on. It is an audit's observer.
func (b *Books) Observe(s *raftfsm.State, a *raftfsm.Applied) {
	if b.err == nil {
		b.err = b.observe(s, a)
	}
}

func (b *Books) observe(s *raftfsm.State, a *raftfsm.Applied) error {
	if b.state == nil {
		if err := b.found(s.Genesis()); err != nil {
			return err
		}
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
	return nil
}

// found books what the founders start with.
func (b *Books) found(g *raftfsm.Genesis) error {
	first, err := raftfsm.NewReplay(g)
	if err != nil {
		return err
	}
	for _, a := range first.State().Ledger().Accounts() {
		if has := a.Available + a.Held + a.Stake; has != 0 && b.keeps(a.ID) {
			b.sum(first.State(), a.ID).Opening = has
		}
	}
	return nil
}

func (b *Books) keeps(account raftfsm.ID) bool {
	_, named := slices.BinarySearchFunc(b.accounts, account, wire.Compare32)
	return named || len(b.accounts) == 0 && account != raftfsm.ID{} // zeros are the outside, of a mint or a burn
}

func (b *Books) sum(s *raftfsm.State, account raftfsm.ID) *Account {
	if b.sums[account] == nil {
		b.sums[account] = &Account{ID: hex.EncodeToString(account[:]), Name: s.Name(account), Kinds: map[string]escrow.Credits{}}
	}
	return b.sums[account]
}

// add books a line of the month, or of an earlier one.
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
		if team, err = b.count(s, l, sum); err != nil {
			return err
		}
	}
	b.invoice.Lines++
	if b.text.Len() > MaxBytes {
		return fmt.Errorf("the statement is larger than %d MiB: ask for fewer accounts", MaxBytes>>20)
	}
	return l.write(b.csv, s, at, team)
}

// count adds a build to the usage of its account and of the team that it returns.
func (b *Books) count(s *raftfsm.State, l *line, sum *Account) (team string, err error) {
	requester := l.account
	if record, ok := s.Build(l.build); ok {
		requester = record.Requester // a CI job may be in another team than its payer
	}
	if team = s.Teammate(requester, "").Team; team == "" {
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

// Entry is the index of the last entry that counts so far.
func (b *Books) Entry() uint64 { return b.invoice.Entry }

// Close returns the invoice, without an issuer, and its lines as CSV.
func (b *Books) Close() (*Invoice, []byte, error) {
	if b.csv.Flush(); b.err != nil {
		return nil, nil, b.err
	}
	if b.state == nil {
		return nil, nil, errors.New("the log has no published entry yet: try again in a few seconds")
	}
	v, cluster := b.invoice, b.state.Cluster()
	v.Cluster, v.Currency, v.Simulated = hex.EncodeToString(cluster[:]), b.state.Genesis().Currency, b.state.Genesis().Simulated
	v.Month, v.Complete, v.All = b.month.String(), b.month.Compare(v.Until) > 0, len(b.accounts) == 0
	for _, id := range b.accounts {
		b.sum(b.state, id)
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
