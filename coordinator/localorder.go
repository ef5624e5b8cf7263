package coordinator

import (
	"cmp"
	"context"
	"path/filepath"

	"gavel/api"
	"gavel/internal/answers"
	"gavel/internal/assurance"
	"gavel/internal/assured"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
)

// openAnswers opens the record of the results that this coordinator gives. It must come before Raft's
// directory is made, which shows that the coordinator has run before.
func (n *node) openAnswers() error {
	book, err := answers.Open(filepath.Join(n.config.Dir, "given.db"), exists(filepath.Join(n.config.Dir, "raft")))
	if err != nil {
		return err
	}
	n.onStop(book.Close)
	n.answers = &answers.Server{Book: book}
	return nil
}

// account returns the account of this machine's programs, if a call comes from this machine.
func (l *local) account(ctx context.Context) (build.ID, bool) {
	if l.key == nil || !fromHere(ctx) {
		return build.ID{}, false
	}
	account, err := l.node.service.AccountOf(l.key.ID)
	return account, err == nil
}

// samplePPM is the chance that others build an action of this machine's programs again.
func (c *Config) samplePPM() uint32 { return cmp.Or(c.LocalVerifyPPM, draw.PPM) }

// validatorsAmong returns how many validators this machine's programs order in a pool of so many domains.
func validatorsAmong(domains uint32) uint32 {
	if domains == 0 { // the workers may only have lost their coordinators for a moment
		return localValidators
	}
	return min(localValidators, max(1, domains-1))
}

// order returns how well a caller of the action cache wants results checked. This machine's programs want
// what their actions are submitted under.
func (l *local) order(ctx context.Context) assurance.Order {
	if api.HasToken(ctx) {
		return assured.OrderOf(ctx)
	}
	pool, domains := l.node.service.PrivatePool(localValidators + 1)
	t := build.Terms{Pool: pool, Validators: validatorsAmong(max(1, domains)), SamplePPM: l.config.samplePPM()}
	return t.Order()
}
