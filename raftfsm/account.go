package raftfsm

import (
	"iter"
	"maps"
	"slices"

	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
)

// MaxAccounts limits the number of accounts.
const MaxAccounts = 1 << 17

// Account identifies a participant. Its balances are in the ledger.
type Account struct {
	ID       ID
	Key      []byte // PKIX DER
	Name     string
	Operator string
	Role     escrow.Role
	Founder  bool // named in genesis
}

// Code encodes or decodes the value in its canonical form.
func (a *Account) Code(c *wire.Coder) {
	c.Bytes32(&a.ID)
	c.Blob(&a.Key, 512)
	c.String(&a.Name, build.MaxNameBytes)
	c.String(&a.Operator, build.MaxNameBytes)
	c.U8((*uint8)(&a.Role))
	c.Bool(&a.Founder)
}

// account returns the account with the given id.
func (ps *participants) account(id ID) (*Account, bool) {
	a, ok := ps.accounts[id]
	return a, ok
}

// all returns all accounts, sorted by id.
func (ps *participants) all() []*Account { return sortedValues(ps.accounts) }

// unsorted yields all accounts in no particular order.
func (ps *participants) unsorted() iter.Seq2[ID, *Account] { return maps.All(ps.accounts) }

// name returns an account's display name.
func (ps *participants) name(id ID) string {
	if a, ok := ps.accounts[id]; ok {
		return a.Name
	}
	if id == ps.treasury {
		return "treasury"
	}
	if id == (ID{}) {
		return ""
	}
	return "escrow"
}

// keyName returns the display name of a key's owner: an account or the cluster.
func (ps *participants) keyName(account ID) string {
	if account == ps.clusterKeyID() {
		return "the cluster"
	}
	return ps.name(account)
}

// open creates an account. Opening the same account again changes nothing.
func (ps *participants) open(id ID, key []byte, name, operator string, role escrow.Role) build.Outcome {
	out := ps.checkOpen(id, key, name, role)
	if out.Code != build.Done || ps.accounts[id] != nil {
		return out
	}
	ps.accounts[id] = &Account{ID: id, Key: slices.Clone(key), Name: name, Operator: operator, Role: role}
	ps.touch(kindAccount, id)
	must(ps.ledger.Open(id, role, name))
	return out
}

// checkOpen returns the outcome that the method open would have for these arguments. It changes nothing.
func (ps *participants) checkOpen(id ID, key []byte, name string, role escrow.Role) build.Outcome {
	if a, ok := ps.accounts[id]; ok {
		if a.Name == name && a.Role == role {
			return build.Outcome{Subject: id}
		}
		return build.Refuse(build.CodeExists, "this key already has the account %q, with the role %v", a.Name, a.Role)
	}
	if out := ps.checkKeyAndName(id, key, name, ID{}); out.Code != build.Done {
		return out
	}
	return build.Outcome{Subject: id}
}

// checkKeyAndName checks the key and name of a new account. The parameter yielding is zero, or the id of an account that is
// about to be renamed. That account's current name counts as free.
func (ps *participants) checkKeyAndName(id ID, key []byte, name string, yielding ID) build.Outcome {
	if owner, ok := ps.keyrings.owner(build.AccountID(key)); ok {
		return build.Refuse(build.CodeExists, "this key belongs or once belonged to %s", ps.keyName(owner))
	}
	if id == build.AccountID(ps.genesis.ClusterKey) {
		return build.Refuse(build.CodeExists, "the cluster's key cannot be used for an account") // log readers recognise a summary attestation by this signing key
	}
	if !ValidName(name) {
		return build.Refuse(build.CodeMalformed, "the name %q is invalid: want 1 to 64 letters, digits, '.', '_', '-', and no '.' or '-' at the start", name)
	}
	if name == "treasury" || name == "escrow" || name == RoleCluster {
		return build.Refuse(build.CodeExists, "the name %q is reserved", name)
	}
	if a := ps.named(name); a != nil && a.ID != yielding {
		return build.Refuse(build.CodeExists, "the name %q is taken", name)
	}
	if ps.books.reservedForDebtor(name, id) {
		return build.Refuse(build.CodeExists, "the name %q belongs to an account that a restore has lost, and that has a debt: use that account's key, or another name", name)
	}
	if len(ps.accounts) >= MaxAccounts {
		return build.Refuse(build.CodeBusy, "the limit of %d accounts is reached", MaxAccounts)
	}
	return build.Outcome{}
}

// named returns the account with the given name, or nil.
func (ps *participants) named(name string) *Account {
	for _, a := range ps.accounts { // names are unique, so the order does not matter
		if a.Name == name {
			return a
		}
	}
	return nil
}

// close removes an account. The account must be empty and take part in no build.
func (ps *participants) close(id ID) {
	must(ps.ledger.Close(id))
	delete(ps.accounts, id)
	ps.touch(kindAccount, id)
}

// party returns the identity of an account or a worker, in the form that a transcript records.
func (ps *participants) party(id ID) build.Party {
	p := build.Party{ID: id, Operator: ps.operatorOf(id)}
	if a, ok := ps.accounts[id]; ok {
		p.Key, p.Name = a.Key, a.Name
	}
	if w, ok := ps.workers[id]; ok {
		p.Name, p.Operator, p.Machine, p.Class = w.Name, w.Operator, w.Machine, w.Class
	}
	if h, ok := ps.hosts[id]; ok {
		p.Host = h.Host
	}
	return p
}

// setKey replaces an account's key.
func (ps *participants) setKey(account ID, key []byte) {
	if a := ps.accounts[account]; a != nil {
		a.Key = slices.Clone(key)
		ps.touch(kindAccount, account)
	}
}
