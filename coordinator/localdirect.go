package coordinator

import (
	"context"
	"path/filepath"
	"time"

	"gavel/api"
	"gavel/api/execution"
	"gavel/coordinator/direct"
	"gavel/internal/retry"
)

// early reports whether this machine's programs get results before the verdict.
func (c *Config) early() bool { return c.LocalEarly || c.LocalDirect }

// openDirect opens the desk for direct answers. If they were switched off, those that were given are still
// confirmed.
func (n *node) openDirect() (err error) {
	var book *direct.Book
	if path := filepath.Join(n.config.Dir, "answers.db"); n.config.LocalDirect || exists(path) {
		if book, err = direct.OpenBook(path); err != nil {
			return err
		}
		n.onStop(book.Close)
	}
	n.direct = direct.NewDesk(n.service, book)
	return nil
}

// direct returns the direct answers of this machine's programs, or nil.
func (l *local) direct(ctx context.Context, farm *api.Client) (execution.Direct, error) {
	if !l.config.LocalDirect && !l.node.direct.Owes() {
		return nil, nil
	}
	info, err := farm.Info(ctx)
	if err != nil {
		return nil, err
	}
	pool, err := privatePool(info)
	if err != nil {
		return nil, err
	}
	account, err := farm.Account(ctx)
	return l.node.direct.For(account, pool.Name), err
}

// resume has the direct answers confirmed that an earlier process gave, without waiting for a client.
func (l *local) resume(ctx context.Context) {
	if !l.node.direct.Owes() {
		return
	}
	const stuck = "the direct answers from before the start are not confirmed yet"
	if l.key == nil {
		l.node.log.Error(stuck, "why", "local_key is not set any more")
		return
	}
	for tries := 1; ; tries++ {
		_, err := l.server(ctx)
		if err == nil {
			return
		}
		if tries%30 == 0 { // the first ones fail while the cluster starts
			l.node.log.Warn(stuck, "why", err)
		}
		if !retry.Pause(ctx, time.Second) {
			return
		}
	}
}
