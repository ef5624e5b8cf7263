package escrow

import (
	"errors"
	"fmt"
	"strings"

	"gavel/raftfsm/wire"
)

// Callers can test for these errors with errors.Is. Operations wrap them in a message that says what
// failed.
var (
	ErrExists       = errors.New("exists already")
	ErrUnknown      = errors.New("no such account")
	ErrNotPending   = errors.New("no such pending transfer")
	ErrInsufficient = errors.New("not enough credits")
	ErrExceeds      = errors.New("the payments add up to more than the held amount")
	ErrAmount       = errors.New("amount is negative or beyond 2^62 micro-credits")
	ErrNotEmpty     = errors.New("account still holds credits or pending transfers")
	ErrRefused      = errors.New("not a valid account or transfer")
	ErrFull         = errors.New("the ledger is full")
)

// Role is the purpose of an account. The numeric values are stored, so add new roles only at the end.
type Role uint8

const (
	Requester Role = iota + 1
	Worker
	Coordinator
	Treasury
	Escrow // one per live build
	Admin
)

var roleNames = [...]string{Requester: "requester", Worker: "worker", Coordinator: "coordinator", Treasury: "treasury", Escrow: "escrow", Admin: "admin"}

// String returns the role's lower-case name.
func (r Role) String() string {
	if !r.valid() {
		return fmt.Sprintf("role %d", uint8(r))
	}
	return roleNames[r]
}

func (r Role) valid() bool { return Requester <= r && r <= Admin }

// Account holds the balances of a participant, a build or the treasury.
type Account struct {
	ID        [32]byte
	Role      Role
	Name      string  // display name; at most MaxNameBytes
	Available Credits // free to spend
	Held      Credits // the sum of this account's pending transfers
	Stake     Credits // deposited as stake and not held
}

// row is the ledger's record of an account: the Account plus a count of its pending transfers. The count is not
// encoded.
type row struct {
	Account
	// pendings counts the account's pending transfers. An account with a pending transfer must not be closed.
	// Close cannot rely on Held for this check, because a transfer's amount may be zero.
	pendings int
}

// balance returns a pointer to the balance in bucket b.
func (r *row) balance(b bucket) *Credits {
	switch b {
	case available:
		return &r.Available
	case stake:
		return &r.Stake
	default:
		return &r.Held
	}
}

// Ledger holds all of the farm's money. Only the state machine's goroutine may
// use it.
type Ledger struct {
	cluster        [32]byte
	minted, burned Credits
	total          Credits // running sum of all balances; must equal minted − burned
	accounts       map[[32]byte]row
	pendings       map[TransferID]Pending
	finished       map[TransferID]struct{} // ids of completed transfers, remembered until Retire so that no id is used twice

	touchedAccounts  map[[32]byte]struct{}
	touchedTransfers map[TransferID]struct{}
	bookings         []Booking
	lastOperation    int // index in bookings at which the last operation starts
}

// New returns the empty ledger of a cluster. The argument is the cluster's id, which is the genesis digest.
func New(cluster [32]byte) *Ledger {
	l := &Ledger{
		cluster:  cluster,
		accounts: make(map[[32]byte]row),
		pendings: make(map[TransferID]Pending),
		finished: make(map[TransferID]struct{}),
	}
	l.ResetTouched()
	return l
}

// Open adds an empty account. It returns ErrExists if the id is in use.
func (l *Ledger) Open(id [32]byte, role Role, name string) error {
	if _, ok := l.accounts[id]; ok {
		return fmt.Errorf("opening account %x: %w", id[:4], ErrExists)
	}
	if !role.valid() || len(name) > MaxNameBytes || strings.ContainsRune(name, 0) {
		return fmt.Errorf("opening account %x: %w: an account needs a known role and a name of at most %d bytes without NUL", id[:4], ErrRefused, MaxNameBytes)
	}
	if len(l.accounts) >= MaxAccounts {
		return fmt.Errorf("opening account %x: %w: the limit is %d accounts", id[:4], ErrFull, MaxAccounts)
	}
	l.accounts[id] = row{Account: Account{ID: id, Role: role, Name: name}}
	l.touchedAccounts[id] = struct{}{}
	return nil
}

// Close removes an account, such as the escrow of a finished build. All its
// balances must be zero, and it must have no pending transfer.
func (l *Ledger) Close(id [32]byte) error {
	if _, ok := l.accounts[id]; !ok {
		return fmt.Errorf("closing account %x: %w", id[:4], ErrUnknown)
	}
	if !l.Empty(id) {
		return fmt.Errorf("closing account %x: %w", id[:4], ErrNotEmpty)
	}
	delete(l.accounts, id)
	l.touchedAccounts[id] = struct{}{}
	return nil
}

// Empty reports whether an account has no credits and no pending transfer.
func (l *Ledger) Empty(id [32]byte) bool {
	r := l.accounts[id]
	return r.Available == 0 && r.Held == 0 && r.Stake == 0 && r.pendings == 0
}

// Rename gives an account another name.
func (l *Ledger) Rename(id [32]byte, name string) error {
	r, ok := l.accounts[id]
	if !ok || len(name) > MaxNameBytes || strings.ContainsRune(name, 0) {
		return fmt.Errorf("renaming account %x: %w", id[:4], ErrRefused)
	}
	r.Name = name
	l.accounts[id], l.touchedAccounts[id] = r, struct{}{}
	return nil
}

// Account returns a copy of an account.
func (l *Ledger) Account(id [32]byte) (Account, bool) {
	r, ok := l.accounts[id]
	return r.Account, ok
}

// Accounts returns copies of all accounts, sorted by id.
func (l *Ledger) Accounts() []Account {
	list := make([]Account, 0, len(l.accounts))
	for _, id := range wire.SortedKeys(l.accounts, wire.Compare32) {
		list = append(list, l.accounts[id].Account)
	}
	return list
}

// Minted returns the total of all credits ever minted.
func (l *Ledger) Minted() Credits { return l.minted }

// Burned returns the total of all credits ever burned.
func (l *Ledger) Burned() Credits { return l.burned }

// Touched returns the sorted ids of the accounts and transfers that were
// changed, added or removed since ResetTouched. A transfer changes when it
// becomes pending, finishes or is retired. After decoding, everything counts as
// touched, so that the usual update code rebuilds the state hash.
func (l *Ledger) Touched() (accounts [][32]byte, transfers []TransferID) {
	return wire.SortedKeys(l.touchedAccounts, wire.Compare32), wire.SortedKeys(l.touchedTransfers, wire.Compare32)
}

// ResetTouched clears the touched ids and the bookings.
func (l *Ledger) ResetTouched() {
	l.touchedAccounts = make(map[[32]byte]struct{})
	l.touchedTransfers = make(map[TransferID]struct{})
	l.bookings = nil
}
