package builds

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"

	"google.golang.org/grpc"

	"gavel/api/action"
	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cas"
	casclient "gavel/cas/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/bazel/explain"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/logins"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
	"gavel/verify/diff"
)

// maxDiffLines limits the printed changes of command and inputs, so that the comparison of the outputs is not pushed
// far down. The JSON output has all changes.
const maxDiffLines = 40

// namesStep reports whether an argument has the form BUILD or BUILD/N.
func namesStep(text string) bool { return parseStep(text) != nil }

// Difference is how two builds differ. gavel diff --json prints it.
type Difference struct {
	Builds [2]string `json:"builds"`
	// Same is true if both builds have the same action and the same result.
	Same    bool              `json:"same"`
	Changes []*gavelv1.Change `json:"changes"`
	// Comparisons has one report about the outputs, or none if a build has no result.
	Comparisons []*diff.Report `json:"comparisons"`
	// Incomplete has a message for each part of the builds that could not be compared.
	Incomplete []string `json:"incomplete,omitempty"`

	sameAction bool
}

// side is one of the two builds that are compared.
type side struct {
	id, name string
	action   *explain.Action
	result   *build.Manifest // nil if the farm has none
}

var errUnreadable = errors.New("another account submitted the build, or the store has evicted the build's command")

// diffActions compares two builds that the user's key can read.
func diffActions(ctx context.Context, farm, key, a, b string, o diff.Options) (d *Difference, err error) {
	at, err := logins.Locate(farm)
	if err != nil {
		return nil, err
	}
	for _, key := range keysOf(at, key) {
		if d, err = diffAs(ctx, at, key, a, b, o); !errors.Is(err, errUnreadable) {
			break
		}
	}
	return d, err
}

func diffAs(ctx context.Context, at *logins.Place, key, a, b string, o diff.Options) (*Difference, error) {
	f, err := client.ConnectAt(ctx, at, key)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	store, err := casclient.New([]grpc.ClientConnInterface{f.BlobConn()}, casclient.Options{})
	if err != nil {
		return nil, err
	}
	from := display.Blobs{Opener: store}
	var sides [2]*side
	for i, name := range []string{a, b} {
		if sides[i], err = readSide(ctx, f, from, parseStep(name)); err != nil {
			return nil, err
		}
	}
	return compare(ctx, from, sides[0], sides[1], o)
}

func readSide(ctx context.Context, f *client.Farm, from display.Blobs, of *step) (*side, error) {
	id, err := f.Build(ctx, of.id)
	if err != nil {
		return nil, err
	}
	b, err := f.Farm().GetBuild(ctx, &gavelv1.GetBuildRequest{Build: id[:]})
	if err != nil {
		return nil, fmt.Errorf("asking for build %.6x: %w", id, refusal.Plain(err))
	}
	facts, err := display.ReadOverview(ctx, from, b)
	if err != nil {
		return nil, err
	}
	s, a, rows := &side{id: fmt.Sprintf("%x", id), name: fmt.Sprintf("%.6x", id)}, facts.Action, facts.RowCount()
	switch {
	case a == nil:
		return nil, fmt.Errorf("this key cannot read build %s: %w", s.name, errUnreadable)
	case of.row == nil && rows > 0:
		return nil, fmt.Errorf("build %s is a shift that contains %s. Give one action, such as %[1]s/0", s.name, words.Count(rows, "action"))
	case of.row == nil:
		s.result, err = resultOf(ctx, from, b)
	case int(*of.row) >= rows:
		return nil, fmt.Errorf("build %s has no action %d", s.name, *of.row)
	default:
		var all []*action.Action
		if all, err = a.ReadRows(func(d cas.Digest) ([]byte, error) { return from.Read(ctx, d) }); err != nil {
			return nil, err
		}
		a, s.id, s.name = all[*of.row], fmt.Sprintf("%s/%d", s.id, *of.row), fmt.Sprintf("%s/%d", s.name, *of.row)
		if facts.Rows != nil {
			s.result = facts.Rows[*of.row]
		}
	}
	if err != nil {
		return nil, fmt.Errorf("reading the result of build %s: %w", s.name, err)
	}
	raw, command, err := a.Encode()
	if err == nil {
		s.action, err = explain.Decode(from, raw, command)
	}
	return s, err
}

// resultOf returns the result that a build has delivered, or nil.
func resultOf(ctx context.Context, from display.Blobs, b *gavelv1.Build) (*build.Manifest, error) {
	if !b.Delivered || len(b.Manifest) != len(build.ID{}) || b.ManifestBytes > build.MaxManifestBytes {
		return nil, nil
	}
	raw, err := from.Read(ctx, cas.OfSum(build.ID(b.Manifest), int64(b.ManifestBytes)))
	if errors.Is(err, cas.ErrNotFound) {
		return nil, nil
	} else if err != nil {
		return nil, err
	}
	m := new(build.Manifest)
	return m, wire.Decode(raw, m)
}

func compare(ctx context.Context, from display.Blobs, a, b *side, o diff.Options) (*Difference, error) {
	found, err := new(explain.Comparer).Compare(ctx, a.action, b.action)
	if err != nil {
		return nil, err
	}
	d := &Difference{Builds: [2]string{a.id, b.id}, Changes: []*gavelv1.Change{}, Comparisons: []*diff.Report{}, sameAction: a.action.Digest == b.action.Digest}
	for _, c := range found.Changes {
		d.Changes = append(d.Changes, c.Proto())
	}
	if found.Gone {
		d.Incomplete = append(d.Incomplete, "Some inputs differ that the store no longer has")
	}
	if found.More {
		d.Incomplete = append(d.Incomplete, "More inputs differ than are listed")
	}
	for _, s := range []*side{a, b} {
		if s.result == nil {
			d.Incomplete = append(d.Incomplete, "The outputs are not compared, because the farm has no result of build "+s.name)
			return d, nil
		}
	}
	r, err := diff.Results(ctx, a.name, b.name, a.result, b.result, func(ctx context.Context, sum [32]byte, size uint64) (io.ReadCloser, error) {
		return from.Open(ctx, cas.OfSum(sum, int64(size)))
	}, o)
	if errors.Is(err, cas.ErrNotFound) {
		d.Incomplete = append(d.Incomplete, "Some outputs differ that the store no longer has")
		return d, nil
	} else if err != nil {
		return nil, err
	}
	if !d.sameAction {
		blameAction(r)
	}
	d.Comparisons, d.Same = append(d.Comparisons, r), d.sameAction && r.Same()
	return d, nil
}

// otherAction is the cause of a difference between the outputs of different actions.
const otherAction diff.Cause = "changed command or inputs"

// blameAction replaces each unknown cause in r with otherAction, because builds of different actions are expected to
// make different files.
func blameAction(r *diff.Report) {
	for _, leaf := range r.Leaves() {
		if f := leaf.Finding; f != nil && f.Cause == diff.Unknown {
			f.Cause = otherAction
		}
	}
	r.Causes = slices.DeleteFunc(r.CausesBelow(""), func(c diff.Cause) bool { return c == diff.Unknown })
	if len(r.Causes) == 0 && !r.Same() {
		r.Causes = append(r.Causes, otherAction)
	}
}

// Print prints the difference as text or as JSON.
func (d *Difference) Print(term *cli.Terminal, asJSON bool) error {
	if asJSON {
		return term.JSON(d)
	}
	if d.sameAction {
		term.Print("Both builds have the same command and inputs.")
	} else {
		term.Print("%s", term.Paint(cli.Bold, "Command and inputs"))
	}
	for _, line := range explain.Phrases(d.Changes, 0, maxDiffLines) {
		term.Print("  %s", line)
	}
	for _, text := range d.Incomplete {
		term.Print("%s.", text)
	}
	for _, r := range d.Comparisons {
		term.Print("\n%s", term.Paint(cli.Bold, "Outputs"))
		if err := cli.RenderDefused(term.Out, r.Text); err != nil {
			return err
		}
	}
	return nil
}

// Exit returns the error that sets gavel diff's exit status. It is nil if the builds are the same.
func (d *Difference) Exit() error {
	switch {
	case d.Same:
		return nil
	case d.sameAction && len(d.Comparisons) == 0:
		return cli.Refused(errors.New("the actions are equal, but the outputs could not be compared"))
	}
	return &cli.Exit{Code: client.ExitFailed}
}
