package coordinator

import (
	"context"
	"fmt"
	"os"
	"path/filepath"

	"github.com/kballard/go-shellquote"

	"gavel/api/seal"
	"gavel/cas"
	"gavel/coordinator/actioncache"
	"gavel/coordinator/actiontimes"
	"gavel/coordinator/reapiserver"
	"gavel/coordinator/receivedresults"
	"gavel/internal/protocol/assurancepb"
	"gavel/verify/keys"
)

// early reports whether builds in private pools return their results before validators have checked them.
func (c *Config) early() bool { return c.LocalEarly || c.LocalDirect }

// warnings returns a sentence for each unsafe setting that the node's owner has not asked for.
func (c *Config) warnings() []string {
	if c.LocalKey == "" || c.Keyless || !c.Reachable() {
		return nil
	}
	return []string{`it serves callers without a key, so a load balancer or tunnel on its machine lets everybody build. Remove the line "local_key" from its configuration and restart it, or start gavel up with --keyless=false. To keep it, add "keyless": true, or give --keyless`}
}

// openAnswers opens the database of results that this coordinator has handed out. Call it before Raft's
// directory is created: openAnswers takes the existence of that directory as the sign that the coordinator
// has run before.
func (n *node) openAnswers() error {
	book, err := receivedresults.Open(n.config.answersFile(), exists(n.config.raftDir()))
	if err != nil {
		return err
	}
	book.Synced, book.Uptime, book.Clock = n.in.Synced, n.uptime, &n.clock
	n.onStop(book.Close)
	n.answers = &receivedresults.Server{Book: book}
	return nil
}

// prepareAnswers creates the empty database of answers in a directory that PrepareDir sets up. Such a directory has
// Raft's log before the first start, so openAnswers would otherwise treat the missing database as lost.
func prepareAnswers(dir string) error {
	book, err := receivedresults.Open(filepath.Join(dir, "answers.db"), false)
	if err != nil {
		return err
	}
	return book.Close()
}

// openREAPI starts the Remote Execution API.
func (n *node) openREAPI(files *stores) (*reapiserver.Service, error) {
	local, err := n.config.loadLocalAccount()
	if err != nil {
		return nil, err
	}
	for _, warning := range n.config.warnings() {
		n.log.Warn("this coordinator has an unsafe setting", "why", warning)
	}
	times := actiontimes.Open(filepath.Join(n.config.Dir, "run-times"), n.log)
	n.startLoop(func(ctx context.Context) { times.Run(ctx, n.log) })
	d := reapiserver.New(reapiserver.Config{
		Farm: n.service, Book: n.answers.Book, Note: n.answers.NoteAnswer, Local: local, Times: times, Pages: n.service.Pages(), Log: n.log,
		Results: actioncache.Config{
			Entries: files.results, AccountOf: files.access.AccountOf, Known: n.service.Known, Blobs: files.access,
			Names: files.names, Build: n.service.Find, Release: n.answers.Release, Hit: n.answers.NoteHit, Log: n.log,
			Note: n.answers.NoteUpload, Made: n.answers.NoteOwnUpload,
			MayUpload: func(ctx context.Context, caller [32]byte) error {
				return files.access.Access().MayWrite(ctx, caller, cas.Empty)
			},
		},
	})
	n.onStop(d.Close)
	n.answers.Keyless, n.answers.Judged = d.Keyless, d.Cache.Judged
	n.startLoop(d.Run)
	if n.in.Opened != nil {
		n.in.Opened(d.Parts)
	}
	return d, nil
}

// capabilitiesHook returns the function that GetCapabilities calls to learn whether the caller may upload results. Bazel begins
// each invocation with GetCapabilities, so the function also records the start of the invocation.
func (n *node) capabilitiesHook(d *reapiserver.Service, files *stores) func(context.Context) bool {
	return func(ctx context.Context) bool {
		if assurancepb.MetadataOf(ctx).GetToolInvocationId() != "" {
			if caller, err := d.Caller(ctx); err == nil && n.service.Known(files.access.AccountOf(caller)) {
				n.answers.NoteStart(ctx, files.access.AccountOf(caller))
			}
		}
		return d.Cache.TakesUploads(ctx)
	}
}

// loadLocalAccount loads the account for programs on this machine that have no key of their own, such as
// Bazel. It returns nil if no such account is configured.
func (c *Config) loadLocalAccount() (*reapiserver.Local, error) {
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
	host, _ := os.Hostname()                // a changed id or host name only means that users must upload their inputs again
	// gavel up stores the key in FARM/keys/, so the farm's directory is two levels above the key file.
	flags := " --farm " + shellquote.Join(filepath.Dir(filepath.Dir(c.LocalKey))) + " --key " + shellquote.Join(c.LocalKey)
	return &reapiserver.Local{Key: commandKey{key}, LogKey: logKey, Shared: c.Keyless, VerifyPPM: c.LocalVerifyPPM, TestsOnce: c.LocalTestsOnce, Machine: string(id) + host, Flags: flags}, nil
}
