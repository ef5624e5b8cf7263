package account

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/internal/base/shortid"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// The files admit*.go edit each operator's key list, which names the keys that may act for that operator. They also
// explain such a list to admins and new users, and report what still gives access after a key was dropped, revoked or
// replaced.
//
// gavel account admit asks a coordinator who is a member of the farm. It never takes a registered worker off a list,
// because that worker would go on building and then fail to restart.

// snapshot holds the farm's accounts and workers and the operators' key lists, as read at one time with the admin's key.
type snapshot struct {
	accounts   map[build.ID]*gavelv1.Account
	workers    map[build.ID]*gavelv1.Worker // the registered workers that were not removed
	owners     map[build.ID]build.ID        // the account of each key that an account has or had, if its key was ever changed
	current    map[build.ID]build.ID        // the key of each such account
	revoked    map[build.ID]bool
	lists      map[string]*build.Admit // by operator
	admissions *gavelv1.Admissions
}

// readSnapshot fetches the accounts, workers and key lists. It needs the admin's key. It asks for the accounts first,
// because that call makes the coordinator catch up with the leader.
func readSnapshot(ctx context.Context, f *client.Farm) (*snapshot, error) {
	accounts, err := f.Farm().Accounts(ctx, &gavelv1.AccountsRequest{Admissions: true})
	if err != nil {
		return nil, refusal.Plain(err)
	}
	workers, err := f.Farm().Workers(ctx, &gavelv1.WorkersRequest{})
	if err != nil {
		return nil, refusal.Plain(err)
	}
	changed, err := f.Farm().Keys(ctx, &gavelv1.KeysRequest{})
	if err != nil {
		return nil, refusal.Plain(err)
	}
	return newSnapshot(accounts, workers.Workers, changed.Keys)
}

func newSnapshot(accounts *gavelv1.AccountsResponse, workers []*gavelv1.Worker, changed []*gavelv1.KeyHistory) (*snapshot, error) {
	if accounts.Admissions == nil { // an edit of lists that only seem empty would drop every key
		return nil, refusal.Because(errors.New("the coordinator does not report the operators' keys: upgrade it"))
	}
	r := &snapshot{
		accounts: map[build.ID]*gavelv1.Account{}, workers: map[build.ID]*gavelv1.Worker{}, owners: map[build.ID]build.ID{},
		current: map[build.ID]build.ID{}, revoked: map[build.ID]bool{}, lists: map[string]*build.Admit{}, admissions: accounts.Admissions,
	}
	for _, a := range accounts.Accounts {
		if a.Role != escrow.Escrow.String() && a.Role != escrow.Treasury.String() {
			r.accounts[idOf(a.Id)] = a
		}
	}
	for _, w := range workers {
		if r.accounts[idOf(w.Id)].GetName() == w.Name { // a removal renames the account at once, and deletes the record later
			r.workers[idOf(w.Id)] = w
		}
	}
	for _, h := range changed {
		account := idOf(h.Account)
		r.owners[build.AccountID(h.Key)], r.revoked[account] = account, h.Revoked
		r.current[account] = build.AccountID(h.Key)
		for _, e := range h.Events {
			r.owners[build.AccountID(e.OldKey)] = account
		}
	}
	for _, raw := range r.admissions.GetOperators() {
		list := new(build.Admit)
		if err := wire.Decode(raw, list); err != nil {
			return nil, fmt.Errorf("reading an operator's keys: %w", err)
		}
		r.lists[list.Operator] = list
	}
	return r, nil
}

// list returns an operator's list, which is empty for a new operator.
func (r *snapshot) list(operator string) *build.Admit {
	return cmp.Or(r.lists[operator], &build.Admit{Operator: operator})
}

// accountOf returns the id of the account that has or had a key. That id is the key's hash, unless the account's key
// was changed.
func (r *snapshot) accountOf(key build.ID) build.ID { return cmp.Or(r.owners[key], key) }

// entry returns the account's entry in an operator's key list, and reports whether there is one.
//
// An entry normally has the account's id. But the admin may have listed a key that only later became this account's
// key. That entry has the key's hash instead, and admits nobody. entry finds it too.
func (r *snapshot) entry(list *build.Admit, account build.ID) (build.Member, bool) {
	if m, listed := list.Member(account); listed {
		return m, true
	}
	at := slices.IndexFunc(list.Members, func(m build.Member) bool { return r.accountOf(m.Account) == account })
	if at < 0 {
		return build.Member{}, false
	}
	return list.Members[at], true
}

// without returns a copy of a key list without any entry for the account, under any of its keys.
func (r *snapshot) without(list *build.Admit, account build.ID) *build.Admit {
	rest := list.Without(account)
	rest.Members = slices.DeleteFunc(rest.Members, func(m build.Member) bool { return r.accountOf(m.Account) == account })
	return rest
}

// name returns an account's name, or the short id of a key that has no account.
func (r *snapshot) name(id build.ID) string { return cmp.Or(r.accounts[id].GetName(), shortid.Of(id)) }

// names returns the sorted names of a list's entries.
func (r *snapshot) names(members []build.Member) (names []string) {
	for _, m := range members {
		names = append(names, r.name(r.accountOf(m.Account)))
	}
	slices.Sort(names)
	return names
}

func idOf(raw []byte) (id build.ID) {
	copy(id[:], raw)
	return id
}
