package payments

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/kballard/go-shellquote"

	"gavel/internal/base/durable"
	"gavel/internal/money/bank"
	"gavel/raftfsm/wire"
)

// A bank lists a payment again in every round, and anybody can open an account under a free name. So the treasurer
// remembers each payment that named no account, and never books it for that name by itself.

// misnamedFile returns the file that records a payment with its name. A corrected name has another file.
func (t *Treasurer) misnamedFile(p bank.Payment) string {
	return filepath.Join(t.Dir, fmt.Sprintf("%x", wire.NewHasher("misnamed").Text(p.Reference).Text(p.Account).Sum()))
}

// wasMisnamed reports whether an earlier round found no account for a payment.
func (t *Treasurer) wasMisnamed(p bank.Payment) (bool, error) {
	_, err := os.Lstat(t.misnamedFile(p))
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return err == nil, err
}

func (t *Treasurer) recordMisnamed(p bank.Payment) error {
	if err := os.MkdirAll(t.Dir, 0o750); err != nil {
		return err
	}
	return durable.File{Temp: ".note-*", Mode: 0o640}.Write(t.misnamedFile(p), fmt.Appendf(nil, "%q %q\n", p.Reference, p.Account))
}

// ErrNoMemory says that a round has stopped, because a later round could give a payment to the wrong account.
var ErrNoMemory = errors.New("the treasurer cannot keep its record of payments that named no account")

// misnamedProblem says how the treasurer books a payment that named no account.
func misnamedProblem(p bank.Payment) error {
	return fmt.Errorf("payment %q is not booked: there was no account %q when it arrived. Correct the name in the bank's list. If the payer has opened that account since, run: %s",
		p.Reference, p.Account, shellquote.Join("gavel", "account", "deposit", p.Account, p.Amount.String(), "--reference", p.Reference))
}
