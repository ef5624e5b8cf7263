package bank

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"time"

	"gavel/internal/base/hostos"
)

// These constants limit how much output is read from a bank program.
const (
	maxAnswerBytes = 64 << 10
	maxListBytes   = 64 << 20 // half a million payments
)

// Program is a bank behind an external program. No shell reads its arguments.
type Program struct {
	Command []string      // the program and its first arguments
	Timeout time.Duration // for one call; then the program and its children are killed
}

// Pay runs PROGRAM pay REFERENCE ACCOUNT AMOUNT. An error means that the outcome is unknown.
func (p Program) Pay(ctx context.Context, order Payment) (Answer, error) {
	if err := order.checkOrder(); err != nil {
		return Answer{}, err
	}
	out, err := p.run(ctx, maxAnswerBytes, "pay", order.Reference, order.Account, order.Amount.String())
	if err != nil {
		return Answer{}, err
	}
	return readAnswer(out, order)
}

// Incoming runs `PROGRAM incoming` and returns the payments that it lists. If the program fails, Incoming returns no
// payments.
func (p Program) Incoming(ctx context.Context) ([]Payment, []error) {
	out, err := p.run(ctx, maxListBytes, "incoming")
	if err != nil {
		return nil, []error{fmt.Errorf("listing incoming payments: %w", err)}
	}
	return readPayments(out)
}

func (p Program) run(ctx context.Context, limit int, args ...string) ([]byte, error) {
	ctx, cancel := context.WithTimeoutCause(ctx, p.Timeout, fmt.Errorf("it did not finish within %v", p.Timeout))
	defer cancel()
	ctx, stop := context.WithCancelCause(ctx)
	defer stop(nil)
	out := &limitedBuffer{limit: limit, full: func() { stop(fmt.Errorf("it printed more than %d bytes", limit)) }}
	said := &limitedBuffer{limit: 500, full: func() {}}
	c := exec.CommandContext(ctx, p.Command[0], slices.Concat(p.Command[1:], args)...)
	c.Stdout, c.Stderr, c.WaitDelay = out, said, 5*time.Second // a child that stays may hold the pipes
	// The program has no use for the treasurer's key or its passphrase.
	c.Env = slices.DeleteFunc(os.Environ(), func(v string) bool {
		return strings.HasPrefix(v, "GAVEL_KEY=") || strings.HasPrefix(v, "GAVEL_PASSWORD")
	})
	hostos.CancelChildren(c)
	err := c.Run()
	if ctx.Err() != nil {
		err = context.Cause(ctx)
	}
	if text := bytes.TrimSpace(said.kept); err != nil && len(text) > 0 {
		err = fmt.Errorf("%w; it says %q", err, text)
	}
	if err != nil {
		return nil, fmt.Errorf("the bank's program failed: %w", err)
	}
	return out.kept, nil
}

// limitedBuffer is a writer that stores the first limit bytes, and calls full if more are written.
type limitedBuffer struct {
	kept  []byte
	limit int
	full  func()
}

func (b *limitedBuffer) Write(p []byte) (int, error) {
	n := min(len(p), b.limit-len(b.kept))
	b.kept = append(b.kept, p[:n]...)
	if n < len(p) {
		b.full()
	}
	return len(p), nil
}

// checkOrder rejects an order whose reference or account could be mistaken for a path or a command-line option, or
// whose amount is not positive. A farm never sends such an order.
func (p Payment) checkOrder() error {
	plain := func(s string) bool {
		return s != "" && len(s) <= 64 && s[0] != '-' && s[0] != '.' &&
			strings.Trim(s, "abcdefghijklmnopqrstuvwxyzABCDEFGHIJKLMNOPQRSTUVWXYZ0123456789._-") == ""
	}
	if !plain(p.Reference) || !plain(p.Account) || p.Amount <= 0 {
		return errors.New("a payment order needs an amount above 0, a reference and an account. The reference and the account may contain only letters, digits, '.', '_' and '-'")
	}
	return nil
}
