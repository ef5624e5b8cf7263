package fetchproof

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strconv"
	"strings"

	"gavel/api/client"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/internal/assurance"
	"gavel/internal/logins"
	"gavel/internal/proof/lineage"
	"gavel/internal/protocol/lineageclient"
	"gavel/raftfsm/build"
	"gavel/verify/attest"
)

// Statement returns the farm's signed statement about a build step. q.File is either a file that the step made, or the
// step's name as BUILD or BUILD/ROW. It tries the same keys as Ask.
func (q *Question) Statement(ctx context.Context, t *cli.Terminal) (s lineageclient.FetchStatement, _ error) {
	at, err := logins.Locate(q.Farm)
	if err != nil {
		return s, err
	}
	at.Recoveries = q.Recoveries
	s, err = q.statementAs(ctx, t, at, q.Account)
	if local := q.localKey(at); err == nil && s.Bundle == nil && local != "" {
		if other, err := q.statementAs(ctx, t, at, local); err == nil {
			s = other
		}
	}
	if err == nil && s.Bundle == nil {
		err = &cli.Exit{Code: client.ExitFailed, Err: fmt.Errorf("the farm refused to sign a statement for %s: %s", cli.Visible(q.File), cli.Visible(s.Refused))}
	}
	return s, err
}

func (q *Question) statementAs(ctx context.Context, t *cli.Terminal, at *logins.Place, key string) (s lineageclient.FetchStatement, _ error) {
	farm, err := client.ConnectAt(ctx, at, key)
	if err != nil {
		return s, err
	}
	defer farm.Close()
	t.Watch(farm)
	if _, absent := os.Stat(q.File); absent == nil {
		s, err = q.maker(ctx, farm)
	} else {
		s.Step, err = stepNamed(ctx, farm, q.File)
	}
	if err != nil || s.Refused != "" {
		return s, err
	}
	all, err := lineageclient.FetchStatements(ctx, farm.Client, []lineage.Step{s.Step})
	if err != nil {
		return s, refusal.Plain(err)
	}
	return all[0], nil
}

// maker finds the build step that made q.File. Of the steps that the farm lists for the file, it takes the first that
// the user's key may read.
//
// The returned Statement has only Step set. If there is no such step, or its result is refuted or has no verdict yet,
// Refused has the reason instead.
func (q *Question) maker(ctx context.Context, farm *client.Farm) (s lineageclient.FetchStatement, _ error) {
	if err := checkRegular(q.File); err != nil {
		return s, err
	}
	f, err := os.Open(q.File)
	if err != nil {
		return s, cli.Refused(err)
	}
	sum, err := attest.DigestOf(f)
	if err = errors.Join(err, f.Close()); err != nil {
		return s, cli.Refused(err)
	}
	found, err := StepsOf(farm).Producers(ctx, []lineage.Sum{sum})
	at := slices.IndexFunc(found, func(p lineage.Producer) bool { return p.Own || p.Readable })
	switch {
	case err != nil:
		return s, refusal.Plain(err)
	case at < 0:
		s.Refused = "no step that this key may read made the file"
	case found[at].Refuted:
		s.Refused = "the file is from a result that was refuted or withdrawn"
	case found[at].Assurance.Verdict == assurance.Pending:
		s.Refused = "its step has no verdict yet"
	default:
		s.Step = found[at].Step
	}
	return s, nil
}

// stepNamed reads BUILD or BUILD/ROW.
func stepNamed(ctx context.Context, farm *client.Farm, name string) (s lineage.Step, err error) {
	id, row, inShift := strings.Cut(name, "/")
	s.Row = lineage.Alone
	if inShift {
		s.Row, err = strconv.Atoi(row)
	}
	if err != nil || inShift && (s.Row < 0 || s.Row >= build.MaxRows) || strings.Trim(strings.ToLower(id), "0123456789abcdef") != "" {
		return s, cli.Usage("%q is neither a file nor a build step such as BUILD or BUILD/ROW", name)
	}
	if s.Build, err = farm.Build(ctx, id); err == nil {
		s.Build, _ = farm.LastTry(ctx, s.Build) // the farm may have the step although it no longer has the build's record
	}
	return s, err
}
