package worker

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"log/slog"
	"strings"
	"sync/atomic"
	"time"

	"github.com/kballard/go-shellquote"
	"google.golang.org/grpc/status"

	"gavel/api"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/base/retry"
	"gavel/internal/base/shortid"
	"gavel/internal/base/webproxy"
	"gavel/internal/display"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
	"gavel/internal/node/daemon"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/raftfsm/wire"
	"gavel/verify/keys"
)

// Farm accepts a worker's commands and reports the worker's duties. Each call tries the
// coordinators in turn until one answers or the call times out.
type Farm interface {
	// Do signs and sends a command; see api.Client.Do for the errors.
	Do(ctx context.Context, kind build.Type, payload wire.Record) (*gavelv1.Receipt, error)
	// Work yields the full list of this worker's duties, at once and after every change.
	Work(ctx context.Context) iter.Seq2[*gavelv1.Assignments, error]
	// AppendLog adds encrypted chunks to a log; `first` is the number of the first one. It returns how many
	// chunks the farm then holds. The farm ignores chunks that it already has.
	AppendLog(ctx context.Context, build, assignment [32]byte, first uint64, chunks [][]byte) (uint64, error)
	// Deliver reports that the outputs of an assignment are uploaded. It returns when the coordinators
	// have found the outputs in the store.
	Deliver(ctx context.Context, build, assignment [32]byte) error
	// Rules returns the market rules that apply to new builds.
	Rules(ctx context.Context) (build.Rules, error)
	// Available returns the credits that the worker's account can spend.
	Available(ctx context.Context) (escrow.Credits, error)
}

// farmClient implements Farm with an api.Client.
type farmClient struct{ *api.Client }

// Deliver implements Farm.
func (f farmClient) Deliver(ctx context.Context, build, assignment [32]byte) error {
	r, err := f.Farm().Deliver(ctx, &gavelv1.DeliverRequest{Build: build[:], Lease: assignment[:]})
	if err != nil {
		return fmt.Errorf("delivering the outputs of build %s: %w", shortid.Of(build), err)
	}
	if !r.Stored {
		return fmt.Errorf("delivering the outputs of build %s: too few coordinators found them in the store", shortid.Of(build))
	}
	return nil
}

// Rules implements Farm.
func (f farmClient) Rules(ctx context.Context) (build.Rules, error) {
	info, err := f.Info(ctx)
	if err != nil {
		return 0, err
	}
	return build.Rules(info.Rules), nil
}

// Available implements Farm.
func (f farmClient) Available(ctx context.Context) (escrow.Credits, error) {
	own, err := gavelv1.NewBooksClient(f.CASConn()).Read(ctx, &gavelv1.BooksRequest{})
	return escrow.Credits(own.GetAvailable()), err
}

// stakeShort reports whether the farm refused a command because too little of the worker's stake is free. The farm may
// accept the command once stake that is locked for other work is released.
func stakeShort(err error) bool {
	var r *api.RefusedError
	return errors.As(err, &r) && r.Code == build.CodeStakeShort
}

// refused reports whether the farm refused a command permanently, so that sending it again
// is useless.
func refused(err error) bool {
	var r *api.RefusedError
	if !errors.As(err, &r) {
		return false
	}
	switch r.Code {
	case build.CodeBusy, build.CodeNotReady:
		return false
	}
	return true
}

// acceptPause is how often a worker checks whether it may continue after the farm was restored, for example from a
// backup. It waits until that recovery has been accepted.
const acceptPause = 2 * time.Second

// redialFirst and maxRedial bound the pause between tries to reach the farm. A try that a proxy refuses takes no time.
const redialFirst, maxRedial = 250 * time.Millisecond, 5 * time.Second

// describeSilence says why the worker reaches no coordinator at the addresses.
func describeSilence(addresses []string, err error) string {
	if api.Unaccepted(err) {
		return err.Error()
	}
	return fmt.Sprintf("no coordinator answers at %s (%s). It keeps trying. If the farm has a new address, give it to gavel up --join",
		strings.Join(addresses, ", "), status.Convert(err).Message())
}

// savedEndpoints returns the addresses that the configuration's file has now. gavel up --join changes them while the
// worker runs.
func (c *Config) savedEndpoints() []string {
	if c.file == "" {
		return nil
	}
	saved, _ := ReadConfig(c.file) // the next look for a coordinator reads it again
	return saved.Endpoints
}

// dial connects to the farm. It retries until a coordinator answers or ctx ends.
func dial(ctx context.Context, c Config, in Surroundings, stated build.Sandbox, signer *keys.Signer, contact *daemon.Contact, progress *daemon.Progress) (*api.Client, error) {
	log := contact.Log
	stated = display.SandboxUnder(build.RuleOneProfile.Since(), stated) // only a farm that has no profiles yet reads these
	o := api.Options{Endpoints: c.Endpoints, Signer: commandKey{signer}, Dial: in.Dial, TakesInputs: true, SeparateBulk: true, Sandbox: display.ShowSandbox(stated)}
	if c.Cluster != "" {
		var err error
		if o.Cluster, err = logins.ParseCluster(c.Cluster); err != nil {
			return nil, err
		}
		o.ReadGenesis = logins.ReadGenesis
	}
	dir := farmdir.Dir(c.Dir)
	dir.Follow(&o, func(err error) { log.Warn("the present coordinators will not be known after a restart", "why", err) })
	var dialled atomic.Bool // from then on the worker's loop sets progress
	defer dialled.Store(true)
	o.MoreEndpoints = c.savedEndpoints
	o.Contact = func(addresses []string, err error) {
		if err == nil {
			contact.Reached()
		} else if why := describeSilence(addresses, err); contact.Failed(why) && !dialled.Load() {
			progress.Set(daemon.Waiting, why)
		}
	}
	backoff := retry.Backoff{First: redialFirst, Most: maxRedial}
	for {
		farm, err := api.Dial(ctx, o)
		if api.Unaccepted(err) { // the worker continues by itself once somebody accepts the recovery
			log.Warn("the worker waits", "why", err, "for this worker alone", "gavel cluster accept ID --dir "+c.Dir)
			if retry.Pause(ctx, acceptPause) {
				continue
			}
		}
		err = dir.Advise(err)
		if err == nil || !errors.Is(err, api.ErrNoCluster) || ctx.Err() != nil {
			return farm, err
		}
		if proxy := new(webproxy.Error); errors.As(err, &proxy) && !contact.Lost() {
			progress.Set(daemon.Waiting, "it tries again, because "+proxy.Error())
		}
		if !backoff.Pause(ctx) {
			return nil, err
		}
	}
}

// ownAccount asks the farm for the account of the worker's key. It retries until a
// coordinator answers or ctx ends.
func ownAccount(ctx context.Context, farm *api.Client, log *slog.Logger) (build.ID, error) {
	for {
		id, err := farm.Account(ctx)
		if err == nil || !errors.Is(err, api.ErrNoCluster) || ctx.Err() != nil {
			return id, err
		}
		log.Warn("no coordinator answers, tries again", "why", err)
	}
}

// recovered reports whether the farm was recovered since the last call. A
// recovery may set farm time back.
func (w *worker) recovered() bool {
	farm, ok := w.cluster.(rosterSource)
	if !ok {
		return false
	}
	r := farm.Rosters().LastRecovery()
	if r == nil || r.GroupKey == w.recovery {
		return false
	}
	w.recovery = r.GroupKey
	return true
}

// addRecoveryHint adds a likely cause to an "unknown worker" error if the farm was restored from a backup: the worker
// may have joined after the backup. The worker cannot tell that from its own records.
func (w *worker) addRecoveryHint(unknown error) error {
	farm, ok := w.cluster.(rosterSource)
	if !ok || farm.Rosters().LastRecovery() == nil {
		return unknown
	}
	return fmt.Errorf("the farm was restored, and has lost the workers that joined after its backup. Get a new invitation, and run: gavel worker join INVITATION --dir %s. Otherwise: %w",
		shellquote.Join(w.config.Dir), unknown)
}
