package bank

import (
	"bytes"
	"cmp"
	"context"
	"encoding/csv"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/kballard/go-shellquote"

	"gavel/internal/base/durable"
	"gavel/internal/base/hostos"
	"gavel/internal/money/csvcells"
)

// These are the names of the entries of a bank folder. A payout order's file is created in outgoing, and a person moves
// it to Paid or Refused.
const (
	incoming = "incoming"
	outgoing = "outgoing"
	payees   = "payees.csv"
	received = "payments.csv" // in incoming
	written  = ".written"     // has a copy of each order, so that one whose file is lost is not written again
)

// settleTime is how long a file that lacks a final newline must be unchanged before it is read. Until then its last
// amount may be half written.
const settleTime = 5 * time.Second

// Folder is a bank that consists of files in a directory. A person or another program passes the files to and from the
// real bank.
type Folder struct {
	Dir string
	// Write creates a new file atomically. If it is nil, a default is used that syncs the file to the disk.
	Write func(path string, content []byte) error
}

func (f Folder) path(names ...string) string {
	return filepath.Join(f.Dir, filepath.Join(names...))
}

// Misnamed returns the directory in which the treasurers of this bank record the payments that named no account.
func (f Folder) Misnamed() string { return f.path(".misnamed") }

func (f Folder) write(path string, content []byte) error {
	if f.Write != nil {
		return f.Write(path, content)
	}
	return durable.File{Temp: ".order-*", Mode: 0o640, New: true}.Write(path, content)
}

// Init creates the folder's subdirectories and its tables of payments and payees, if they are missing.
func (f Folder) Init() error {
	for _, name := range []string{incoming, outgoing, Paid, Refused, written} {
		if err := os.MkdirAll(f.path(name), 0o750); err != nil {
			return err
		}
	}
	for path, header := range map[string]string{f.path(incoming, received): "reference,account,amount\n", f.path(payees): "account,destination\n"} {
		if err := f.write(path, []byte(header)); err != nil && !errors.Is(err, fs.ErrExist) {
			return err
		}
	}
	return nil
}

// Steps returns the instructions for the person who keeps the folder.
func (f Folder) Steps() []string {
	return []string{
		"for each payment that your bank receives, add a line to " + f.path(incoming, received) + ": the bank's own number of that payment, the account that the payer has named, the amount",
		"a payer writes her account's name on her payment. That name goes into the column account, and the bank's number into the column reference",
		"for each seller, add a line to " + f.path(payees) + ": her account, where she is paid",
		"each payout gets a file in " + f.path(outgoing) + ". Pay it, then move that file to " + f.path(Paid),
	}
}

// Check returns an error if Init has not set up the directory. Without this check, a mistyped path would act as a bank
// that has no record of earlier orders.
func (f Folder) Check() error {
	for _, name := range []string{written, incoming, outgoing, Paid, Refused} {
		if _, err := os.Stat(f.path(name)); err != nil {
			return fmt.Errorf("%s is not a bank folder (%w): create one with gavel treasurer folder %s init", f.Dir, err, shellquote.Join(f.Dir))
		}
	}
	return nil
}

// Incoming reads all files in the subdirectory "incoming", and returns the payments that they list. Files and lines
// that it cannot read are returned as problems.
func (f Folder) Incoming(context.Context) (payments []Payment, problems []error) {
	entries, err := os.ReadDir(f.path(incoming))
	if err = cmp.Or(f.Check(), err); err != nil {
		return nil, []error{err}
	}
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), ".") || strings.HasPrefix(e.Name(), "~$") || strings.HasSuffix(e.Name(), "~") { // of editors
			continue
		}
		path := f.path(incoming, e.Name())
		rows, err := readFile(path, "reference", "account", "amount")
		if err != nil {
			problems = append(problems, err)
		}
		for _, x := range rows {
			if p, err := x.payment(); err == nil {
				payments = append(payments, p)
			} else if len(problems) < maxProblems {
				problems = append(problems, fmt.Errorf("%s, line %d, is not booked: %w", path, x.line, err))
			}
		}
	}
	return payments, problems
}

// readFile reads the given columns of a CSV file. It returns an error if the file may still be half written.
func readFile(path string, columns ...string) (rows []row, err error) {
	defer func() {
		if err != nil {
			err = fmt.Errorf("%s was not read: %w", path, err)
		}
	}()
	if info, err := os.Stat(path); err != nil {
		return nil, errors.Unwrap(err)
	} else if !info.Mode().IsRegular() || !strings.EqualFold(filepath.Ext(path), ".csv") || info.Size() > maxListBytes {
		return nil, fmt.Errorf("want a file of at most %d MiB whose name ends in .csv", maxListBytes>>20)
	}
	file, err := os.Open(path)
	if err != nil {
		return nil, errors.Unwrap(err)
	}
	defer file.Close()
	raw, err := io.ReadAll(io.LimitReader(file, maxListBytes+1))
	info, statErr := file.Stat()
	if err = cmp.Or(err, statErr); err != nil {
		return nil, err
	}
	if end := bytes.TrimRight(raw, "\x00"); !bytes.HasSuffix(end, []byte("\n")) && !bytes.HasSuffix(end, []byte("\r")) && time.Since(info.ModTime()).Abs() < settleTime {
		return nil, fmt.Errorf("the file has just changed and does not end with a newline, so it may be half written. Gavel will read it once it has been unchanged for %v", settleTime)
	}
	return readTable(raw, columns...)
}

// Pay writes the file of a payout order, unless it was written before. The answer depends on which subdirectory
// contains the file: outgoing, Paid or Refused.
func (f Folder) Pay(ctx context.Context, order Payment) (Answer, error) {
	if err := cmp.Or(order.checkOrder(), f.Check()); err != nil {
		return Answer{}, err
	}
	lock, err := os.OpenFile(f.path(written, ".lock"), os.O_RDWR|os.O_CREATE, 0o660)
	if err != nil {
		return Answer{}, err
	}
	defer lock.Close()
	if err := hostos.Lock(ctx, lock); err != nil {
		return Answer{}, fmt.Errorf("locking %s: %w", lock.Name(), cmp.Or(ctx.Err(), err))
	}
	name, record := order.Reference+".csv", fmt.Appendf(nil, "%s %s\n", order.Account, order.Amount)
	// outgoing comes first, so that a file that is being moved is seen at least once.
	at, err := f.dirsContaining(name, outgoing, Paid, Refused)
	was, readErr := os.ReadFile(f.path(written, order.Reference))
	switch known := readErr == nil; {
	case err != nil || !known && !errors.Is(readErr, fs.ErrNotExist):
		return Answer{}, cmp.Or(err, readErr)
	case known && !bytes.Equal(was, record):
		return Answer{}, fmt.Errorf("this payout reference was already used for another payout, with the account and amount %.100q", bytes.TrimSpace(was))
	case known && len(at) == 0:
		return Answer{}, fmt.Errorf("the payout file %s is missing, and gavel never writes it twice: create an empty file with that name in %s or %s", name, f.path(Paid), f.path(Refused))
	case len(at) == 0:
		if at, err = f.writeOrder(name, order); err != nil {
			return Answer{}, err
		}
		fallthrough
	case !known: // a kill before this line leaves the order's file, which the next call finds
		if err := f.write(f.path(written, order.Reference), record); err != nil {
			return Answer{}, err
		}
	}
	return f.answer(name, order.Account, at)
}

// dirsContaining returns the subdirectories among dirs that contain a file called name.
func (f Folder) dirsContaining(name string, dirs ...string) (at []string, _ error) {
	for _, dir := range dirs {
		if _, err := os.Lstat(f.path(dir, name)); err == nil {
			at = append(at, dir)
		} else if !errors.Is(err, fs.ErrNotExist) {
			return nil, err
		}
	}
	return at, nil
}

func (f Folder) answer(name, account string, at []string) (Answer, error) {
	switch {
	case len(at) > 1:
		return Answer{}, fmt.Errorf("%s is in %s: keep it in only one of these directories", name, strings.Join(at, " and "))
	case at[0] == Paid:
		return Answer{Status: Paid}, nil
	case at[0] == Refused:
		return Answer{Refused, f.whyRefused(name, account)}, nil
	}
	return Answer{Unknown, "pay " + f.path(outgoing, name) + ", then move that file to " + f.path(Paid)}, nil
}

// whyRefused says why an order's file is in "refused". writeOrder has put it there if it has no destination.
func (f Folder) whyRefused(name, account string) string {
	rows, err := readFile(f.path(Refused, name), "account", "destination")
	if err == nil && len(rows) == 1 && rows[0].err == nil && rows[0].cells[1] == "" {
		return fmt.Sprintf("%s had no destination for that account. Add the line %s,DESTINATION there, and tell the owner to ask again", f.path(payees), account)
	}
	return "somebody has moved its file to " + f.path(Refused) + ". Its owner can ask again"
}

// writeOrder creates the file for a new payout order in the subdirectory "outgoing". If payees.csv has no destination
// for the order's account, it creates the file in "refused" instead. It returns a list with the subdirectory that it
// chose.
func (f Folder) writeOrder(name string, order Payment) (at []string, _ error) {
	rows, err := readFile(f.path(payees), "account", "destination")
	if err != nil {
		return nil, err
	}
	var found []string
	for _, x := range rows {
		if x.err != nil { // it may be this account's
			return nil, fmt.Errorf("%s, line %d: %w", f.path(payees), x.line, x.err)
		}
		if x.cells[0] == order.Account && x.cells[1] != "" && !slices.Contains(found, x.cells[1]) {
			found = append(found, x.cells[1])
		}
	}
	dir, destination := Refused, ""
	if len(found) > 1 {
		return nil, fmt.Errorf("%s has %d destinations for %s, but only one is allowed: remove the others", f.path(payees), len(found), order.Account)
	} else if len(found) == 1 {
		dir, destination = outgoing, found[0]
	}
	var content bytes.Buffer
	_ = csv.NewWriter(&content).WriteAll([][]string{ // a buffer never fails
		{"reference", "account", "amount", "destination"}, {order.Reference, csvcells.Text(order.Account), order.Amount.String(), csvcells.Text(destination)},
	})
	return []string{dir}, f.write(f.path(dir, name), content.Bytes())
}
