// Package bank defines the protocol between a treasurer and the program that talks to its bank. It also implements such
// a program for a folder of files (docs/guides/MARKET.md). It never talks to a farm. A malformed answer counts as an
// unknown outcome. An ambiguous payment is reported and skipped.
package bank

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"

	"gavel/internal/base/userinput"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// Payment is money that comes in or goes out.
type Payment struct {
	Reference string
	Account   string // its name
	Amount    escrow.Credits
}

// These are the statuses with which a bank answers a payout order. Paid and Refused are final.
const (
	Paid    = "paid"
	Refused = "refused"
	Unknown = "unknown"
)

// Answer is the bank's status of a payout order, with an optional reason.
type Answer struct{ Status, Reason string }

// answerLine is the JSON line that a bank program prints for its pay command.
type answerLine struct {
	Reference string `json:"reference"`
	Status    string `json:"status"`
	Amount    string `json:"amount,omitempty"`
	Reason    string `json:"reason,omitempty"`
}

// paymentLine is a JSON line that a bank program prints for its incoming command. It describes either a payment or a
// problem.
type paymentLine struct {
	Reference string `json:"reference,omitempty"`
	Account   string `json:"account,omitempty"`
	Amount    string `json:"amount,omitempty"`
	Problem   string `json:"problem,omitempty"`
}

var strictly = userinput.Options{ExactCase: true, NoNull: true}

// WriteAnswer prints the answer to an order.
func WriteAnswer(w io.Writer, order Payment, a Answer) error {
	return json.NewEncoder(w).Encode(answerLine{order.Reference, a.Status, order.Amount.String(), a.Reason})
}

// readAnswer parses a bank program's answer, and checks that it matches the order.
func readAnswer(raw []byte, order Payment) (Answer, error) {
	var l answerLine
	if _, err := userinput.JSON(raw, &l, strictly); err != nil {
		return Answer{}, fmt.Errorf("the bank's answer %.80q is not a valid protocol line: %w", raw, err)
	}
	switch amount, _ := escrow.Parse(l.Amount); {
	case l.Reference != order.Reference:
		return Answer{}, fmt.Errorf("the bank answered for a different reference, %.40q", l.Reference)
	case l.Status != Paid && l.Status != Refused && l.Status != Unknown:
		return Answer{}, fmt.Errorf("the bank answers with the status %.40q: want paid, refused or unknown", l.Status)
	case l.Status == Paid && amount != order.Amount:
		return Answer{}, fmt.Errorf("the bank says that it has paid the amount %.40q, but the payment order was for %s", l.Amount, order.Amount)
	}
	return Answer{l.Status, fmt.Sprintf("%.300s", l.Reason)}, nil
}

// WritePayments prints payments and problems as JSON lines. That is the output which a treasurer expects from a bank
// program's command "incoming".
func WritePayments(w io.Writer, payments []Payment, problems []error) error {
	var lines []paymentLine
	for _, p := range payments {
		lines = append(lines, paymentLine{Reference: p.Reference, Account: p.Account, Amount: p.Amount.String()})
	}
	for _, err := range problems {
		lines = append(lines, paymentLine{Problem: err.Error()})
	}
	for _, l := range lines {
		if err := json.NewEncoder(w).Encode(l); err != nil {
			return err
		}
	}
	return nil
}

// maxProblems limits the problems that are reported for one list of payments, so that invalid input does not fill the
// screen.
const maxProblems = 100

// readPayments parses the output of a bank program's command "incoming", which has one payment on each line.
func readPayments(raw []byte) (payments []Payment, problems []error) {
	text, err := userinput.Text(raw)
	if err != nil {
		return nil, []error{fmt.Errorf("the bank's list of payments: %w", err)}
	}
	for i, line := range bytes.Split(text, []byte("\n")) {
		if len(bytes.TrimSpace(line)) == 0 {
			continue
		}
		if p, err := readPayment(i+1, line); err == nil {
			payments = append(payments, p)
		} else if len(problems) < maxProblems {
			problems = append(problems, err)
		}
	}
	return payments, problems
}

func readPayment(number int, line []byte) (p Payment, _ error) {
	var l paymentLine
	_, err := userinput.JSON(line, &l, strictly)
	if err == nil && l.Problem != "" {
		return p, fmt.Errorf("%.500s", l.Problem)
	}
	p.Reference, p.Account = l.Reference, l.Account
	if err == nil {
		p.Amount, err = escrow.Parse(l.Amount)
	}
	if err == nil {
		err = p.check()
	}
	if err != nil {
		return p, fmt.Errorf("line %d of the bank's list, %.80q, is not a payment: %.200v", number, line, err)
	}
	return p, nil
}

// check refuses an incoming payment that no farm can book.
func (p Payment) check() error {
	switch {
	case p.Amount <= 0:
		return fmt.Errorf("the amount is %s, want more than 0", p.Amount)
	case p.Account == "" || len(p.Account) > build.MaxNameBytes:
		return errors.New("the account is missing")
	}
	return build.CheckReference(p.Reference)
}
