package builds

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"os"
	"strconv"
	"strings"
	"time"

	"github.com/spf13/cobra"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/encoding/protojson"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/retry"
	"gavel/internal/bazel/buildevents"
	"gavel/internal/bazel/explain"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
)

// The files explain*.go hold gavel explain, and the form of gavel diff that compares two builds. Neither command
// changes a farm. Both show only data that the user's key may read.

// shownChanges limits the changes printed for one cause, so that the cause fits in a third of a screen. The JSON output
// has more.
const shownChanges = 6

// ExplainCommand returns the command gavel explain.
func ExplainCommand() *cobra.Command {
	return connect.Command(&cobra.Command{
		Use:   "explain [INVOCATION [TARGET] | BUILD | JOB | LINK]",
		Short: "say which file, argument or variable made actions run again",
		Long: `Compares each action that ran with its earlier run, and names the file, argument
or variable that differs. A changed output of another action is traced back to
its own cause.

  gavel explain                      # your newest invocation or build
  gavel explain 7d1c09e2             # an invocation of Bazel, or a build
  gavel explain 7d1c09e2 //app:main  # the actions of a target or output
  gavel explain //app:main           # the same in your newest invocation
  gavel explain test/gcc             # a job of gavel.toml
  gavel explain https://farm.example:7501/bazel/7d1c09e2

` + connect.Help + `

INVOCATION is an id, or at least its first 8 characters. LINK is the address of
the page of an invocation, an action or a build. BUILD/N is action N of a shift.

An action of Bazel is compared with the newest earlier one that has the same
target, mnemonic and output, and a job of gavel run with the one of its name.
A BUILD is compared with your newest earlier build that has the same command or
the same outputs.

You may ask about your team's invocations. You see the values of arguments and
variables only if you can read both actions.

Exit status:
  0  explained, also if there is no earlier run
  2  wrong usage, or there is no such invocation, build or job
  4  no farm answers`,
		Args: func(c *cobra.Command, args []string) error {
			if len(args) > 2 {
				return cli.Wants("INVOCATION", "TARGET")(c, args)
			}
			return nil
		},
	}, connect.Requester, "print JSON", func(ctx context.Context, call *connect.Call) error {
		q, err := parse(call.Args)
		if err != nil {
			return err
		}
		e, err := whenNoted(ctx, q, func() (*gavelv1.Explanation, error) { return askAll(ctx, call.Farm, call.Key, q) })
		if err != nil {
			return err
		}
		term := call.Term
		if !call.JSON {
			showExplanation(term, e)
			return nil
		}
		raw, err := protojson.MarshalOptions{UseProtoNames: true, EmitUnpopulated: true}.Marshal(e)
		if err != nil {
			return err
		}
		return term.JSON(json.RawMessage(raw))
	})
}

// query is the invocation, action or build that the arguments of gavel explain select.
type query struct {
	invocation, action string
	build              *step
	either             bool // invocation and build are one short id, which names one of them
}

// step identifies a build, or one action (row) of a build that batches several actions.
type step struct {
	id  string // at least its first digits
	row *uint32
}

var (
	stepForm       = lazyregexp.New(`^([0-9a-fA-F]{8,64})(?:(?:/action)?/([0-9]{1,4}))?$`)
	invocationPath = lazyregexp.New(`/bazel/([^/]+)(?:/console|/action/([0-9a-f]+))?/?$`)
)

// parseStep parses BUILD or BUILD/N. It returns nil for any other text.
func parseStep(text string) *step {
	m := stepForm.FindStringSubmatch(text)
	if m == nil {
		return nil
	}
	s := &step{id: m[1]}
	if n, err := strconv.ParseUint(m[2], 10, 32); err == nil {
		s.row = new(uint32(n))
	}
	return s
}

func parse(args []string) (q query, err error) {
	switch {
	case len(args) == 0:
		return q, nil
	case args[0] == "" || args[len(args)-1] == "":
		return q, cli.Usage("an argument is empty")
	case strings.Contains(args[0], "://"):
		if q, err = parseLink(args[0]); err != nil {
			return q, err
		}
	case len(args) == 1 && (strings.HasPrefix(args[0], "//") || strings.HasPrefix(args[0], "@")):
		q.action = args[0] // of the newest invocation
	case len(args) == 2:
		q.invocation = args[0]
	default:
		if q.build = parseStep(args[0]); q.build == nil || q.build.row == nil && len(q.build.id) < 64 {
			q.invocation, q.either = args[0], q.build != nil
		}
	}
	if len(args) == 2 {
		q.action, q.build = args[1], nil
	}
	return q, nil
}

// parseLink parses the URL of an invocation's, an action's or a build's page. It ignores the host, because --farm
// selects the farm.
func parseLink(text string) (q query, _ error) {
	if link, err := url.Parse(text); err == nil {
		if m := invocationPath.FindStringSubmatch(link.Path); m != nil {
			return query{invocation: m[1], action: m[2]}, nil
		}
		if _, rest, _ := strings.Cut(link.Path, "/build/"); parseStep(rest) != nil {
			return query{invocation: link.Query().Get("of"), build: parseStep(rest)}, nil
		}
	}
	return q, cli.Usage("this link does not point to an invocation, an action or a build: its path must have /bazel/ID or /build/ID")
}

// keysOf returns the keys with which to query the farm. If the user has named no key, it adds the key of the account
// "local", as which Bazel builds on a private farm's machine.
func keysOf(at *logins.Place, key string) []string {
	local := at.Dir.Key(farmdir.KeyLocal)
	if key == "" && os.Getenv(logins.KeyVariable) == "" && at.Dir != "" {
		if _, err := os.Stat(local); err == nil {
			return []string{key, local}
		}
	}
	return []string{key}
}

// askAll sends the query with each key that keysOf returns, and returns the newest explanation. If there is none, it
// returns the most informative error, normally that of the first key.
func askAll(ctx context.Context, farm, key string, q query) (newest *gavelv1.Explanation, first error) {
	at, err := logins.Locate(farm)
	if err != nil {
		return nil, err
	}
	for i, key := range keysOf(at, key) {
		e, err := ask(ctx, at, key, q)
		switch {
		case err == nil && e.Date >= newest.GetDate(): // of two answers about one invocation, local's has the values
			newest = e
		case err != nil && cli.StatusOf(err) == client.ExitNoFarm:
			return nil, err
		case err != nil && (i == 0 || errors.Is(err, errNoAction)):
			first = err
		}
	}
	if newest != nil {
		return newest, nil
	}
	return nil, first
}

func ask(ctx context.Context, at *logins.Place, key string, q query) (*gavelv1.Explanation, error) {
	f, err := client.ConnectAt(ctx, at, key)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	in := &gavelv1.ExplainRequest{Invocation: q.invocation, Action: q.action}
	if q.build != nil && !q.either {
		id, err := f.Build(ctx, q.build.id)
		if err != nil {
			return nil, err
		}
		in.Build, in.Row = id[:], q.build.row
	}
	e, err := f.Explain(ctx, in)
	if status.Code(err) == codes.NotFound && in.Invocation != "" && in.Action == "" && in.Build == nil {
		return askByName(ctx, f, q)
	}
	return e, refused(err)
}

// askByName requests the explanation for an argument that is not an invocation's id. It tries the argument as a build
// or a job, and then as an action of the newest invocation.
func askByName(ctx context.Context, f *client.Farm, q query) (*gavelv1.Explanation, error) {
	found, err := connect.OneBuild(ctx, f, q.invocation)
	if err == nil {
		return askAbout(ctx, f, found)
	}
	if cli.StatusOf(err) == client.ExitNoFarm {
		return nil, err
	}
	if !q.either { // the newest invocation may have a job of another checkout, or an output of that name
		if e, err := f.Explain(ctx, &gavelv1.ExplainRequest{Action: q.invocation}); err == nil {
			return e, nil
		}
	}
	return nil, unknown(fmt.Errorf("%w. This account and its team have no Bazel invocation with that id either", err))
}

// askAbout requests the explanation for a build or a job. It asks about a job as part of its run, because only the
// run's record shows whether the job came from the cache. The farm gets that record when the job ends, so until then
// askAbout asks about the job's build.
func askAbout(ctx context.Context, f *client.Farm, found connect.FoundBuild) (*gavelv1.Explanation, error) {
	if found.Job != "" {
		e, err := f.Explain(ctx, &gavelv1.ExplainRequest{Invocation: found.Run, Action: found.Job})
		if code := status.Code(err); code != codes.NotFound && code != codes.FailedPrecondition {
			return e, refused(err)
		}
	}
	e, err := f.Explain(ctx, &gavelv1.ExplainRequest{Build: found.Build[:]})
	return e, refused(err)
}

// errNoAction reports that the farm knows the requested run of Bazel (invocation), but that this run has no such
// action.
//
// askAll asks with several keys, and some of them may not see the run at all. It then returns this error, because it is
// the more informative one.
var errNoAction = errors.New("there is no such action")

// refused converts the gRPC error of an Explain call into an error for the user. A refusal by the farm gets exit status
// 2.
func refused(err error) error {
	switch status.Code(err) {
	case codes.OK:
		return nil
	case codes.FailedPrecondition:
		return unknown(fmt.Errorf("%w: %s", errNoAction, status.Convert(err).Message()))
	case codes.NotFound:
		return unknown(errors.New(status.Convert(err).Message()))
	case codes.PermissionDenied, codes.InvalidArgument:
		return cli.Refused(errors.New(status.Convert(err).Message()))
	}
	return refusal.Plain(err)
}

func showExplanation(term *cli.Terminal, e *gavelv1.Explanation) {
	run, step := display.Nouns(e.Invocation)
	if e.Invocation == "" {
		term.Print("%s (build %s)", e.Title, client.ShortID(e.Build))
	} else {
		term.Print("%s (%s %s): %s ran, %d came from the cache", e.Title, run, shortInvocation(e.Invocation), words.Count(e.Executed, step), e.Cached)
	}
	for _, c := range e.Causes {
		term.Print("\n%s", term.Paint(cli.Bold, c.Sentence))
		for _, line := range explain.Details(e, c, shownChanges) {
			term.Print("  %s", line)
		}
		if e.Executed > 1 {
			term.Print("  %s", examples(c))
		}
	}
	if e.MoreCauses > 0 {
		term.Print("\nand %s", words.Count(e.MoreCauses, "more cause"))
	}
	if own := explain.OwnChanges(e, shownChanges); own != nil {
		term.Print("\nThe %s itself differs in this:\n  %s", step, strings.Join(own, "\n  "))
	}
	switch {
	case e.EarlierInvocation != "":
		term.Print("\nCompared with %s %s", run, shortInvocation(e.EarlierInvocation))
	case e.EarlierBuild != "":
		term.Print("\nCompared with build %s. To compare the outputs too:\n  gavel diff %[1]s %s", client.ShortID(e.EarlierBuild), client.ShortID(e.Build))
	}
}

// shortInvocation abbreviates an invocation's id to 8 characters. The ids from gavel run share a common prefix, so it
// keeps that prefix and the 8 characters after it.
func shortInvocation(id string) string {
	if rest, ok := strings.CutPrefix(id, buildevents.JobsPrefix); ok {
		return fmt.Sprintf("%s%.8s", buildevents.JobsPrefix, rest)
	}
	return fmt.Sprintf("%.8s", id)
}

func examples(c *gavelv1.Cause) string {
	var names []string
	for _, a := range c.Examples {
		names = append(names, explain.Example(a))
	}
	if int(c.Actions) > len(names) {
		return "For example " + strings.Join(names, ", ")
	}
	return strings.Join(names, ", ")
}

const (
	// lateNotes is the extra time, beyond the usual delay, that the records (notes) of an invocation may need to reach a
	// busy farm.
	lateNotes = 2 * time.Second
	askEvery  = 200 * time.Millisecond
)

// unknownError says that the farm has no such invocation or action.
type unknownError struct{ error }

func (e unknownError) Unwrap() error { return e.error }

func unknown(err error) error { return cli.Refused(unknownError{err}) }

// whenNoted calls ask after the records (notes) of a just-finished invocation have had time to reach the farm, and
// retries briefly while the invocation is unknown.
//
// Bazel exits without waiting for these records. An earlier query would miss the invocation's last actions, or be
// answered for the previous invocation.
func whenNoted(ctx context.Context, q query, ask func() (*gavelv1.Explanation, error)) (*gavelv1.Explanation, error) {
	if q.build != nil && q.invocation == "" { // a build needs no notes
		return ask()
	}
	if !retry.Pause(ctx, buildevents.NotesPause+askEvery) {
		return nil, ctx.Err()
	}
	for deadline := time.Now().Add(lateNotes); ; {
		e, err := ask()
		_, lacking := errors.AsType[unknownError](err)
		if !lacking || !time.Now().Before(deadline) || !retry.Pause(ctx, askEvery) {
			return e, err
		}
	}
}
