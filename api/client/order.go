package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
	"time"

	reapi "gavel/api/action"
	"gavel/api/client/deps"
	"gavel/api/client/farmdir"
	"gavel/api/client/upload"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/api/words"
	"gavel/cas"
	"gavel/internal/assured"
	"gavel/internal/sizing"
	"gavel/raftfsm/auction"
	"gavel/raftfsm/build"
	"gavel/raftfsm/draw"
	"gavel/raftfsm/escrow"
	"gavel/sandbox"
	"gavel/verify/diff"
)

const (
	// DefaultMaxPrice is the most that a builder is paid if the order has no other amount.
	DefaultMaxPrice = sizing.FlatPrice
	// DefaultTimeout is how long a command may run if the order has no other limit.
	DefaultTimeout = 10 * time.Minute
	// DefaultValidators is how many validators build again if the order has no other number.
	DefaultValidators = 2
	// deadlineMillis is how long, in farm time, a build may wait for an award.
	deadlineMillis = 3_600_000
)

// Order is a build to submit. NewOrder makes one with the usual terms.
type Order struct {
	Dir    string
	Whole  bool         // upload all of dir unchanged; gavel made this directory from published files
	Action reapi.Action // command, outputs, environment, image and limits

	// Git uploads the files that git tracks or does not ignore, and a small .git. Every clone of a commit then
	// gives the same inputs, and the commit's time is SOURCE_DATE_EPOCH. Outside a checkout no file counts as ignored.
	Git bool

	// Locks are lock files in Dir, such as go.sum. What they name is downloaded with the user's own
	// settings, checked, and put where the tools find it. If Locks is nil, those at the top of Dir
	// count that belong to the command. An empty list stands for none.
	Locks []string
	// NeedPackages refuses the order if Locks is nil and the packages of a lock file that belongs to the
	// command cannot be brought. Otherwise that build goes on without them.
	NeedPackages bool
	// Fetch are files that the build gets besides. They are downloaded and checked in the same way.
	Fetch []deps.File
	// Products are paths in Dir where builds leave results. Of what is there, only files that git tracks are uploaded.
	Products []string
	// Made are results of other builds that this one gets in Dir.
	Made []upload.Made

	// Reports are paths relative to Dir that are kept if the command makes them, and are not compared.
	Reports []string
	// Warm are directories below the command's home, as CleanWarm reads them, that each worker keeps for this account.
	Warm []string
	// Once asks for no rebuild at all. Every pool allows that for a test, and a private one for any build.
	Once bool

	Pool       string // empty: the farm's first
	Validators uint32 // how many others build it again
	SamplePPM  uint32 // the chance that it is built again at all, in millionths; 0: always
	Vary       build.Dimensions
	Expect     []build.Expected // published digests of its outputs
	Cached     bool             // accept an earlier verified result of this account

	// ExpectTime is how long the command will run. If it is 0, Place takes it from the account's earlier builds of the
	// command. It is no part of the action, and farms before rules 9 are not told.
	ExpectTime time.Duration

	// Amounts are in micro-credits; nil leaves them to the pool's rules.
	MaxPrice, Budget, ValueAtRisk, Priority *escrow.Credits
	// WorthPerMinute is how much less the result is worth for each minute that it takes. It needs a pool with auctions.
	WorthPerMinute *escrow.Credits
}

// Placed is an order that the farm has accepted.
type Placed struct {
	ID      [32]byte         // of the build
	Pool    *gavelv1.Pool    // that has it
	Receipt *gavelv1.Receipt // the farm's signature that it accepted the build
}

// NewOrder returns an order to run command on the files in dir. The outputs, paths relative to
// dir, are the result. Without any the order is a test: its exit status is the result.
func NewOrder(dir string, command []string, outputs ...string) (*Order, error) {
	clean, err := cleanPaths("output", outputs)
	if err != nil {
		return nil, err
	}
	o := &Order{Dir: dir, Validators: DefaultValidators, Action: reapi.Action{
		Argv: command, Outputs: clean, Root: sandbox.HostRoot, TimeoutMillis: DefaultTimeout.Milliseconds(),
	}}
	return o, o.check()
}

// check refuses an order that cannot be carried out, before anything is uploaded.
func (o *Order) check() error {
	if err := checkDir(o.Dir); err != nil {
		return err
	}
	if len(o.Action.Argv) == 0 || o.Action.Argv[0] == "" {
		return refusal.Malformed("the order has no command: nothing was submitted")
	}
	if timeout := o.Action.TimeoutMillis; o.ExpectTime < 0 || o.ExpectTime.Milliseconds() > timeout {
		return refusal.Malformed("--expect-time %s: want more than 0 and at most the --timeout of %s", words.Lasting(o.ExpectTime), words.LastingMillis(timeout))
	}
	if _, err := cleanPaths("output", o.Action.Outputs); err != nil {
		return err
	}
	return o.CheckReports()
}

// OneWord returns advice if the first word of a command has spaces in it, as in -- "make all".
// It returns "" if there are no spaces, or if dir has a file of that name.
func OneWord(dir string, command []string) string {
	if len(command) == 0 || len(strings.Fields(command[0])) < 2 {
		return ""
	}
	word, at := command[0], filepath.Join(dir, command[0])
	if filepath.IsAbs(word) {
		at = word
	}
	if _, err := os.Stat(at); dir != "" && err == nil {
		return ""
	}
	shown, instead := diff.Quote(word), strings.Join(strings.Fields(word), " ")
	if shown != word || strings.ContainsAny(word, "|&;<>()$`'*?[]{}#~=!") {
		instead = "sh -c '…'" // only a shell understands it, or it is too long to repeat
	}
	if shown == word {
		shown = `"` + word + `"`
	}
	return fmt.Sprintf("%s is one word, so the farm looks for a program with spaces in its name: did you mean -- %s?", shown, instead)
}

// checkDir refuses a path that is not a directory, or that is a farm's directory.
func checkDir(dir string) error {
	info, err := os.Stat(dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return refusal.Because(fmt.Errorf("there is no directory %s: nothing was submitted. Name the directory to build before --", dir))
	case err != nil:
		return refusal.Because(fmt.Errorf("reading the directory to build: %w. Nothing was submitted", err))
	case !info.IsDir():
		return refusal.Because(fmt.Errorf("%s is not a directory: nothing was submitted. Name the directory to build before --", dir))
	}
	return farmdir.CheckSources(dir)
}

// cleanPaths returns the values of a flag as an action has them.
func cleanPaths(flag string, list []string) ([]string, error) {
	var out []string
	for _, p := range list {
		clean := path.Clean(filepath.ToSlash(p))
		if p == "" || !build.CleanPath(clean) {
			return nil, refusal.Malformed("--%s %q: want a path inside DIR, relative to it", flag, p)
		}
		out = append(out, clean)
	}
	slices.Sort(out)
	return slices.Compact(out), nil
}

// Submit uploads the inputs, submits the build and returns its id. If it is called again with
// the same order, it submits another build.
func (f *Farm) Submit(ctx context.Context, o *Order) ([32]byte, error) {
	placed, err := f.Place(ctx, o)
	if err != nil {
		return [32]byte{}, err
	}
	return placed.ID, nil
}

// Place is Submit for whoever needs more than the build's id. It does not change the order.
func (f *Farm) Place(ctx context.Context, order *Order) (*Placed, error) {
	d, err := f.draft(ctx, order)
	if err != nil {
		return nil, err
	}
	o, info, terms, pool, own := d.order, d.info, d.terms, d.pool, order.Action.Env // own is what the user set
	if terms.LogKey, err = f.sealsTo(); err != nil {
		return nil, err
	}
	if d.rules.Lane == build.LaneRate && d.basis == basisGuess {
		f.Tell("%s", d.guessed())
	}
	brought, err := f.bring(ctx, o, build.Rules(info.Rules))
	if err != nil {
		return nil, err
	}
	store, err := f.blobs()
	if err != nil {
		return nil, err
	}
	in := &upload.Inputs{Dir: o.Dir, Whole: o.Whole, Git: o.Git, Action: &o.Action, Added: brought.added(), Products: o.Products, Made: o.Made, Observer: f.Observer}
	totals, err := in.Upload(ctx, store, pool.Lane != build.LaneHouse.String())
	if err != nil {
		return nil, err
	}
	if brought != nil {
		size, err := f.place(ctx, &o.Action, brought, own, store, build.Rules(info.Rules))
		if err != nil {
			return nil, err
		}
		totals.Bytes += size
	}
	if err := o.uploadAction(ctx, store); err != nil {
		return nil, err
	}
	terms.ActionDigest, terms.ActionBytes = o.Action.Digest.Sum(), uint64(o.Action.Digest.Size)
	terms.InputBytes = uint64(totals.Bytes) + d.imageBytes
	receipt, err := f.Do(ctx, build.TypeSubmit, &build.Submit{Terms: *terms})
	if err != nil && terms.Cached && strings.Contains(err.Error(), assured.ResultEvicted) {
		f.Tell("%s, so it is built again", assured.ResultEvicted)
		terms.Cached = false
		receipt, err = f.Do(ctx, build.TypeSubmit, &build.Submit{Terms: *terms})
	}
	if err != nil {
		return nil, f.withoutWorkers(ctx, err)
	}
	placed := &Placed{ID: [32]byte(receipt.Subject), Pool: pool, Receipt: receipt}
	f.keepWithheld(o, placed.ID)
	return placed, nil
}

// choosePool returns the pool with this name, or the farm's first pool if name is empty.
func choosePool(pools []*gavelv1.Pool, name string) (*gavelv1.Pool, error) {
	if len(pools) == 0 {
		return nil, errors.New("the farm has no pool of workers")
	}
	var names []string
	for _, p := range pools {
		if name == "" || p.Name == name {
			return p, nil
		}
		names = append(names, p.Name)
	}
	return nil, refusal.Malformed("there is no pool %q on this farm: there are %s", name, strings.Join(names, ", "))
}

// price returns the most that the winner is paid: the amount in the order, or else a default
// for the pool's lane. A lottery has no prices. In a batch pool the default is the highest
// price that the reserve allows.
func (o *Order) price(pool *gavelv1.Pool) (escrow.Credits, error) {
	switch pool.Lane {
	case build.LaneLottery.String():
		if o.MaxPrice != nil {
			return 0, refusal.Malformed("pool %s has no prices, because its slots go to tickets: leave --max-price out", pool.Name)
		}
		return 0, nil
	case build.LaneBatch.String():
		return o.batchPrice(pool.Name, &build.BatchRules{Reserve: escrow.Credits(pool.Reserve), Metered: pool.Metered})
	}
	if o.MaxPrice == nil {
		return DefaultMaxPrice, nil
	}
	return *o.MaxPrice, nil
}

// batchPrice returns the highest price of a build in a batch pool, or --max-price if it is
// higher.
func (o *Order) batchPrice(pool string, rules *build.BatchRules) (escrow.Credits, error) {
	most := rules.Most(o.Action.TimeoutMillis)
	why, cheaper := fmt.Sprintf("the reserve of pool %s", pool), ""
	if rules.Metered {
		timeout := words.LastingMillis(o.Action.TimeoutMillis)
		why = fmt.Sprintf("what a build of pool %s can cost: its reserve of %s a core-second for all of --timeout %s", pool, rules.Reserve, timeout)
		cheaper = ", or a shorter --timeout"
	}
	switch {
	case most > MaxAmount:
		return 0, refusal.Malformed("%s is more than %s credits, the highest amount that the farm accepts: give a shorter --timeout", why, MaxAmount)
	case o.MaxPrice == nil:
		return most, nil
	case *o.MaxPrice < most:
		return 0, refusal.Malformed("--max-price %s is below %s, %s. Give --max-price %s%s", *o.MaxPrice, most, why, most, cheaper)
	}
	return *o.MaxPrice, nil
}

// Terms returns the terms that the requester signs, and the pool. What is known only after the upload is
// still missing. It knows no earlier builds, so without ExpectTime it expects a second.
func (o *Order) Terms(info *gavelv1.InfoResponse, logKey [32]byte) (*build.Terms, *gavelv1.Pool, error) {
	pool, err := choosePool(info.Pools, o.Pool)
	if err != nil {
		return nil, nil, err
	}
	e := sizing.Estimate{Millis: shortGuess.Milliseconds(), Guess: pool.Lane != build.LaneRate.String()} // the sampling rate stays
	t, err := o.terms(info, pool, o.expects(e))
	if t != nil {
		t.LogKey = logKey
	}
	return t, pool, err
}

func (o *Order) terms(info *gavelv1.InfoResponse, pool *gavelv1.Pool, e sizing.Estimate) (*build.Terms, error) {
	t := &build.Terms{
		Pool: pool.Name, Platform: o.Action.Root, TimeoutMillis: o.Action.TimeoutMillis, Validators: o.Validators,
		SamplePPM: o.SamplePPM, DeadlineMillis: info.FarmMillis + deadlineMillis, Cached: o.Cached, Vary: o.Vary, Expect: o.Expect,
	}
	if t.SamplePPM == 0 {
		t.SamplePPM = draw.PPM
	}
	house := pool.Lane == build.LaneHouse.String()
	if house && (o.MaxPrice != nil || o.Budget != nil || o.ValueAtRisk != nil || o.Priority != nil) {
		return nil, refusal.Malformed("pool %s is private and has no prices: leave --max-price, --budget, --value-at-risk and --priority out", pool.Name)
	}
	if err := o.verifyNever(t, house); err != nil {
		return nil, err
	}
	if err := o.warm(t, house); err != nil {
		return nil, err
	}
	t.ValueAtRisk, t.Priority = given(o.ValueAtRisk), given(o.Priority)
	for _, a := range []struct {
		flag  string
		value escrow.Credits
	}{{"max-price", given(o.MaxPrice)}, {"budget", given(o.Budget)}, {"value-at-risk", t.ValueAtRisk}, {"priority", t.Priority}} {
		if err := CheckAmount(a.flag, a.value, 0, MaxAmount); err != nil {
			return nil, err
		}
	}
	rules, caps := sizing.Rules(pool), sizing.Caps{Price: o.MaxPrice, Budget: o.Budget}
	if build.Rules(info.Rules).Has(build.RuleDeclaredSize) {
		if err := sizing.Declare(t, rules, sizing.Of(&o.Action, nil), e, caps); err != nil {
			return nil, refusal.Because(tooLow{err})
		}
	}
	if rules.Lane == build.LaneRate {
		caps.Mark(t, rules)
	}
	if house || rules.Lane == build.LaneRate {
		return t, o.worth(t, pool)
	}
	price, err := o.price(pool)
	if err != nil {
		return nil, err
	}
	t.Reserve, t.Value = price, auction.Constant(price)
	if t.Budget = rules.LeastBudget(sizing.Params(info), t); o.Budget != nil {
		t.Budget = *o.Budget
	}
	return t, o.worth(t, pool)
}

// given returns an amount, or 0 for nil.
func given(amount *escrow.Credits) escrow.Credits {
	if amount == nil {
		return 0
	}
	return *amount
}

func (o *Order) uploadAction(ctx context.Context, to cas.Uploader) error {
	action, command, err := o.Action.Encode()
	if err != nil {
		return err
	}
	if err := uploadSmall(ctx, to, command, action); err != nil {
		return fmt.Errorf("uploading the command: %w", err)
	}
	return nil
}

// uploadSmall stores blobs that are in memory.
func uploadSmall(ctx context.Context, to cas.Uploader, list ...[]byte) error {
	var blobs []cas.Blob
	for _, raw := range list {
		blobs = append(blobs, cas.Blob{Digest: cas.Of(raw), Open: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(raw)), nil }})
	}
	return to.Upload(ctx, blobs, func(cas.Digest) {})
}
