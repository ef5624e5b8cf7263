package coordinator

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/kballard/go-shellquote"

	"gavel/api/seal"
	"gavel/api/secure"
	"gavel/cas"
	"gavel/internal/answers"
	"gavel/internal/reapi/actioncache"
	"gavel/internal/reapi/door"
	"gavel/verify/keys"
)

// early reports whether private pools give results before the verdict.
func (c *Config) early() bool { return c.LocalEarly || c.LocalDirect }

// openAnswers opens the record of the results that this coordinator gives. It must come before Raft's
// directory is made, which shows that the coordinator has run before.
func (n *node) openAnswers() error {
	book, err := answers.Open(filepath.Join(n.config.Dir, "answers.db"), exists(filepath.Join(n.config.Dir, "raft")))
	if err != nil {
		return err
	}
	n.onStop(book.Close)
	n.answers = &answers.Server{Book: book}
	return nil
}

// openDoor starts the Remote Execution API.
func (n *node) openDoor(files *stores) (*door.Door, error) {
	local, err := n.config.local()
	if err != nil {
		return nil, err
	}
	d := door.New(door.Config{
		Farm: n.service, Book: n.answers.Book, Local: local, Pages: secure.Pages(n.config.logURL()), Log: n.log,
		Results: actioncache.Config{
			Entries: files.results, AccountOf: files.access.AccountOf, Known: n.service.Known, Blobs: files.access,
			Names: files.names, Build: n.service.Find, Release: n.answers.Release, Note: n.answers.NoteUpload, Log: n.log,
			MayUpload: func(ctx context.Context, caller [32]byte) error {
				return files.access.Access().MayWrite(ctx, caller, cas.Empty)
			},
		},
	})
	n.onStop(d.Close)
	n.answers.Keyless, n.answers.Judged = d.Keyless, d.Cache.Judged
	n.begin(d.Run)
	return d, nil
}

// local loads the account of this machine's programs, or returns nil if they have none.
func (c *Config) local() (*door.Local, error) {
	if c.LocalKey == "" {
		return nil, nil
	}
	key, err := keys.Load(context.Background(), c.LocalKey)
	if err != nil {
		return nil, fmt.Errorf("loading the key of this machine's programs: %w", err)
	}
	logKey, err := seal.ReadKey(c.LocalLogKey)
	if err != nil {
		return nil, fmt.Errorf("loading the log key of this machine's programs: %w", err)
	}
	id, _ := os.ReadFile("/etc/machine-id") // a container may have none
	host, _ := os.Hostname()                // if either changes, users upload their inputs again
	// gavel up puts the key into keys/ of the farm's directory.
	flags := " --farm " + shellquote.Join(filepath.Dir(filepath.Dir(c.LocalKey))) + " --key " + shellquote.Join(c.LocalKey)
	return &door.Local{Key: commandKey{key}, LogKey: logKey, VerifyPPM: c.LocalVerifyPPM, TestsOnce: c.LocalTestsOnce, Machine: string(id) + host, Flags: flags}, nil
}
