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

	"gavel/api"
	reapi "gavel/api/action"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cas"
	"gavel/cas/tree"
	"gavel/cas/tree/ignore"
	"gavel/internal/base/shortid"
	"gavel/internal/deps"
	"gavel/internal/display/words"
	"gavel/internal/farmdir"
	"gavel/internal/project/upload"
	"gavel/internal/protocol/buildsize"
	"gavel/internal/protocol/buildterms"
	"gavel/internal/protocol/trialfarm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
	"gavel/sandbox"
	"gavel/verify/diff"
)

const (
	// DefaultMaxPrice is the maximum payment to a builder in a pool with flat prices, unless the order sets one. In a
	// pool that pays by time, the default follows from the build's size.
	DefaultMaxPrice = buildterms.DefaultMaxPrice
	// DefaultTimeout is the command's time limit, unless the order sets one.
	DefaultTimeout = buildterms.DefaultTimeout
	// DefaultValidators is the number of validators, unless the order sets one.
	DefaultValidators = buildterms.DefaultValidators
	// MaxAmount is the highest amount that the farm accepts for a build or a pool.
	MaxAmount = buildterms.MaxAmount
)

// Order describes a build to submit. NewOrder returns one with the default terms.
type Order struct {
	Dir    string
	Whole  bool         // upload all of Dir unchanged; set when gavel itself created Dir from published files
	Action reapi.Action // command, outputs, environment, image and limits

	// Git limits the upload to the files that git tracks or does not ignore. Every clone of a commit
	// then gives the same inputs, and SOURCE_DATE_EPOCH is the commit time. If Dir is not a git checkout, no file is ignored.
	Git bool

	// Only, unless nil, selects the files of Dir that are uploaded. The lock files always count.
	Only *ignore.Selection
	// NoCommit leaves out each .git and the variables that come from the commit, so that other commits can reuse the
	// result. A cached failure is then not reused, because one flaky failure would last across commits.
	NoCommit bool
	// Listing, unless nil, has the names of Dir's files. Orders with NoCommit can share one, which saves time.
	Listing *upload.Listing

	// Locks are lock files in Dir, such as go.sum. The client downloads their packages with the user's own settings, verifies them, and places them
	// where the build's tools find them. nil selects the lock files at the top of Dir that the command's tool uses. An empty list selects none.
	Locks []string
	// NeedPackages makes the order fail if the packages of an automatically detected lock file (see Locks) cannot be
	// downloaded. Without it, the build continues without those packages.
	NeedPackages bool
	// Fetch lists extra files for the build. They are downloaded and verified like packages.
	Fetch []deps.File
	// Products are the paths in Dir where builds write their results. Files under these paths are uploaded only if git
	// tracks them.
	Products []string
	// Listed, unless nil, is called with the entries that are uploaded from Dir. It is not called if the action names a
	// source commit (Action.Source).
	Listed func([]tree.Entry)
	// Made lists outputs of other builds. This build gets them as inputs, in addition to the files in Dir.
	Made []upload.Made
	// Upload, if set, replaces the upload of Dir: it stores the action's inputs and returns their size. Action must
	// then be complete, because it is submitted unchanged. No package is fetched.
	Upload func(context.Context, cas.Uploader) (sizeBytes int64, _ error)

	// Reports are paths of side outputs, relative to Dir. The farm keeps these files if the command makes them, but never compares them.
	Reports []string
	// Warm lists directories under the command's home directory. Each worker keeps their contents between this account's
	// builds. Write each as ~/DIR or /tmp/DIR.
	Warm []string
	// Once runs the command only once, with no rebuild to verify the result. All pools allow this for a test (a
	// command without outputs). Private pools allow it for any build.
	Once bool

	Pool       string // empty means the farm's default pool
	Kind       string // unless empty, only workers of this kind or architecture run the build: big, linux/arm64 or linux/arm64/big
	Validators uint32 // how many other workers rebuild the action
	SamplePPM  uint32 // the probability of a rebuild, in millionths; 0 means always
	Vary       build.Dimensions
	Expect     []build.Expected // the digests that the outputs should have, such as those published with a release
	Cached     bool             // reuse this account's earlier verified result, or join its equal build that is under way

	// ExpectTime is the command's expected run time. If it is 0, Place estimates the time from the account's earlier
	// builds of the command with the same Purpose.Project. It is not part of the action.
	ExpectTime time.Duration

	// These amounts are in micro-credits. nil selects the pool's default.
	MaxPrice, Budget, ValueAtRisk, Priority *escrow.Credits
	// WorthPerMinute is what the requester would pay to get the result one minute sooner. It needs a pool with auctions.
	WorthPerMinute *escrow.Credits
	// Total, if set, limits what all orders that share it cost together. Run returns a build's refund to it. Submit and
	// Place do not see the build's end, so they count its whole escrow.
	Total *Total

	// Purpose names the project, job and commit for the account's statement. It is not part of the action, and stays out
	// of the transparency log.
	Purpose api.Purpose

	// Journal, if set, records the id of each build of the order. It may also supply an earlier build, which is then
	// resumed instead of submitting a new one.
	Journal Journal

	replaces [32]byte // the try before this one, if Run places the order again
}

// Placed describes an Order that the farm has accepted as a build.
type Placed struct {
	ID      [32]byte         // the build's id
	Pool    *gavelv1.Pool    // the build's pool
	Receipt *gavelv1.Receipt // the farm's signed receipt; nil if the order's Journal has named the build
	Reused  bool             // the farm answered with an earlier build of this account, at no cost
	Joined  bool             // the request waits for an equal build of this account that is under way, at no cost

	digest [32]byte       // of the order, for its Journal
	inputs *upload.Inputs // nil if the order has its own Upload

	reserved *reservation // of the order's Total
}

// NewOrder returns an order to run command on the files in dir. outputs are the paths, relative to dir, that make up
// the result. An order without outputs is a test, and its exit status is the result.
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

func (o *Order) check() error {
	if err := checkDir(o.Dir); err != nil {
		return err
	}
	if len(o.Action.Argv) == 0 || o.Action.Argv[0] == "" {
		return refusal.Malformed("the build has no command: nothing was submitted")
	}
	if timeout := o.Action.TimeoutMillis; o.ExpectTime < 0 || o.ExpectTime.Milliseconds() > timeout {
		return refusal.OfOption("expect-time", refusal.Malformed("--expect-time %s: want more than 0 and at most the --timeout of %s", words.Lasting(o.ExpectTime), words.LastingMillis(timeout)))
	}
	if _, err := cleanPaths("output", o.Action.Outputs); err != nil {
		return err
	}
	return refusal.OfOption("report", o.CheckReports())
}

// checkSandboxSupport returns an error if the order needs a full sandbox, but the farm has only the weak one (sandbox/process).
func (o *Order) checkSandboxSupport(info *gavelv1.InfoResponse) error {
	switch {
	case !trialfarm.Farm(info):
	case o.Action.Root != sandbox.HostRoot:
		return refusal.OfOption("image", refusal.Because(trialfarm.Lacks("images")))
	case o.Vary != 0:
		return refusal.OfOption("vary", refusal.Because(trialfarm.Lacks("variation")))
	}
	return nil
}

// OneWord returns advice for a user who quoted a whole command as one argument, as in -- "make all". It returns "" if
// command[0] has no spaces, or if dir has a file of that name.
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
		instead = "sh -c '…'" // the word needs a shell, or is too long to repeat
	}
	if shown == word {
		shown = `"` + word + `"`
	}
	return fmt.Sprintf("%s was passed as one argument, so the farm looks for a program with spaces in its name: did you mean -- %s?", shown, instead)
}

// checkDir refuses a path that is not a directory, or that is a farm's directory.
func checkDir(dir string) error {
	info, err := os.Stat(dir)
	switch {
	case errors.Is(err, os.ErrNotExist):
		return refusal.Because(fmt.Errorf("there is no directory %s: nothing was submitted. Give the directory to build before the -- separator", dir))
	case err != nil:
		return refusal.Unsubmitted(fmt.Errorf("reading the directory to build: %w", err))
	case !info.IsDir():
		return refusal.Because(fmt.Errorf("%s is not a directory: nothing was submitted. Give the directory to build before the -- separator", dir))
	}
	return farmdir.CheckSources(dir)
}

// cleanPaths normalises, sorts and deduplicates a list of paths, as an action requires. `flag` names the command-line flag in errors.
func cleanPaths(flag string, list []string) ([]string, error) {
	var out []string
	for _, p := range list {
		clean := path.Clean(filepath.ToSlash(p))
		if p == "" || !build.CleanPath(clean) {
			return nil, refusal.OfOption(flag, refusal.Malformed("--%s %q: want a path inside DIR, relative to DIR", flag, p))
		}
		out = append(out, clean)
	}
	slices.Sort(out)
	return slices.Compact(out), nil
}

// Submit uploads the inputs, submits the build and returns the build's id. Without a Journal, each call submits a new
// build, even for the same order. If too few workers are online for the build, Submit waits up to two minutes for absent ones to return.
// If the account's other builds hold the credits that this build needs, Submit waits until they have settled.
func (f *Farm) Submit(ctx context.Context, o *Order) ([32]byte, error) {
	placed, err := f.Place(ctx, o)
	if err != nil {
		return [32]byte{}, err
	}
	return placed.ID, nil
}

// Place is like Submit, but also returns the pool and the receipt. It does not change the order.
func (f *Farm) Place(ctx context.Context, order *Order) (*Placed, error) {
	placed, err := f.place(ctx, order)
	if err == nil {
		placed.reserved.forfeit()
	}
	return placed, err
}

// place is Place for a caller that ends the reservation of the placed build.
func (f *Farm) place(ctx context.Context, order *Order) (*Placed, error) {
	d, err := f.draft(ctx, order)
	if errors.As(err, new(buildterms.TooLowError)) {
		return nil, refusal.Unsubmitted(err)
	} else if err != nil {
		return nil, err
	}
	o, terms := d.order, d.terms
	if terms.LogKey, err = f.publicLogKey(); err != nil {
		return nil, err
	}
	if notice := d.guessNotice(); notice != "" {
		f.Tell("%s", notice)
	}
	if warning := sizeWarning(d.pool, terms.Size.Need()); warning != "" {
		f.Tell("warning: %s", warning)
	}
	store, err := f.blobs()
	if err != nil {
		return nil, err
	}
	inputBytes, err := f.uploadInputs(ctx, d, order, store)
	if err != nil {
		return nil, err
	}
	if err := o.uploadAction(ctx, store); err != nil {
		return nil, err
	}
	terms.ActionDigest, terms.ActionBytes = o.Action.Digest.Sum(), uint64(o.Action.Digest.Size)
	terms.InputBytes = uint64(inputBytes) + d.imageBytes
	if build.Rules(d.info.Rules).Has(build.RuleTries) {
		terms.Replaces = o.replaces
	}
	if resumed, err := f.resume(ctx, d); resumed != nil || err != nil {
		return resumed, err
	}
	placed, earlier, err := f.submitDraft(ctx, d)
	if err == nil && placed.Reused && o.NoCommit && !exitedWithZero(earlier) {
		d.terms.Cached = false
		placed, _, err = f.submitDraft(ctx, d)
	}
	return placed, err
}

func exitedWithZero(b *gavelv1.Build) bool {
	return b.Status == build.StatusExited.String() && b.ExitCode == 0
}

// submitDraft submits a draft whose inputs are uploaded. If the farm answers with an earlier build, it also returns
// the record of that build.
func (f *Farm) submitDraft(ctx context.Context, d *draft) (_ *Placed, earlier *gavelv1.Build, _ error) {
	o := d.order
	receipt, reserved, err := f.submitWithinTotal(ctx, d)
	if err != nil {
		return nil, nil, f.withoutWorkers(ctx, refusal.OfOption(d.refusedOption(err), err))
	}
	placed := &Placed{ID: [32]byte(receipt.Subject), Pool: d.pool, Receipt: receipt, digest: d.digest(), inputs: d.inputs}
	f.keepWithheld(o, placed.ID)
	if (d.terms.Cached || d.terms.Replaces != build.ID{}) && placed.ID != d.sent {
		earlier, _ = f.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: receipt.Subject}) // on an error it counts as joined, which is free too
		placed.Reused = earlier.GetState() == build.Settled.String()
		placed.Joined = !placed.Reused
	}
	if placed.Reused || placed.Joined {
		reserved.end(0)
	} else {
		placed.reserved = reserved
	}
	if placed.Joined {
		f.Tell("the equal build %s of your account is under way, so this request joins it and costs nothing", shortid.Of(placed.ID))
	}
	return placed, earlier, nil
}

// refusedOption returns the name of the command-line flag that made the farm refuse the build, or "" if no flag is at fault.
func (d *draft) refusedOption(err error) string {
	refused, ok := errors.AsType[*api.RefusedError](err)
	if !ok {
		return ""
	}
	switch t, invalid := d.terms, refused.Code == build.CodeRefused; {
	case refused.Code == build.CodePlatform:
		return "image"
	case refused.Code == build.CodeTooFew, invalid && (t.Validators < 1 || t.Validators > build.MaxSeats):
		return "validators"
	case invalid && t.Vary != 0 && t.TimeoutMillis > build.MaxTimeoutMillis/build.VariedBuilds:
		return "timeout"
	case refused.Code == build.CodeFunds && d.order.Budget != nil, invalid && t.Budget < d.rules.LeastBudget(buildsize.Params(d.info), t):
		return "budget"
	case refused.Code == build.CodeFunds && !d.rules.PaysByTime(): // otherwise the build's size sets the least escrow
		return "max-price"
	}
	return ""
}

// Terms returns the terms that the requester signs, and the chosen pool. The fields that depend on the upload are left
// unset. If ExpectTime is 0, Terms assumes a run time of one second; unlike Place, it does not look at earlier builds.
func (o *Order) Terms(info *gavelv1.InfoResponse, logKey [32]byte) (*build.Terms, *gavelv1.Pool, error) {
	return o.request().Terms(info, logKey)
}

// request returns the part of the order that decides its terms.
func (o *Order) request() *buildterms.Request {
	return &buildterms.Request{
		Action: o.Action, Pool: o.Pool, Kind: o.Kind, Validators: o.Validators, SamplePPM: o.SamplePPM, Vary: o.Vary, Expect: o.Expect,
		Warm: o.Warm, Cached: o.Cached, Once: o.Once, ExpectTime: o.ExpectTime,
		MaxPrice: o.MaxPrice, Budget: o.Budget, ValueAtRisk: o.ValueAtRisk, Priority: o.Priority, WorthPerMinute: o.WorthPerMinute,
	}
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

func uploadSmall(ctx context.Context, to cas.Uploader, list ...[]byte) error {
	var blobs []cas.Blob
	for _, raw := range list {
		blobs = append(blobs, cas.Blob{Digest: cas.Of(raw), Open: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(raw)), nil }})
	}
	return to.Upload(ctx, blobs, func(cas.Digest) {})
}
