//go:build linux

package rebuild

import (
	"bytes"
	"context"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"path/filepath"

	"github.com/opencontainers/go-digest"
	"github.com/spf13/cobra"

	reapi "gavel/api/action"
	"gavel/api/client"
	"gavel/cas"
	"gavel/cas/plaindir"
	"gavel/cas/tree"
	"gavel/cmd/gavel/builds"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
	"gavel/sandbox/image"
	"gavel/verify/diff"
	"gavel/worker/rebuild"
)

// publishedFlags are the flags of rebuild deb and rebuild gotoolchain, for a farm and for this
// machine.
type publishedFlags struct {
	builds.SubmitFlags
	here  LocalFlags
	local bool
}

func (f *publishedFlags) add(c *cobra.Command) {
	f.AddMarket(c)
	f.here.add(c)
	c.Flags().BoolVar(&f.local, "local", false, "build on this machine and not on a farm")
}

// submitPublished has a farm build a directory, with the published digests as --expect.
func (f *publishedFlags) submitPublished(ctx context.Context, term *cli.Terminal, farm *client.Farm, a *reapi.Action, dir string, published []build.Expected) error {
	f.Outputs, f.Expect = a.Outputs, nil
	for _, e := range published {
		f.Expect = append(f.Expect, e.Path+"=sha256:"+hex.EncodeToString(e.Digest[:]))
	}
	order, err := f.Order(dir, a.Argv)
	if err != nil {
		return err
	}
	order.Action.WorkDir, order.Whole = a.WorkDir, true
	if order.Action.Limits.MemoryBytes == 0 {
		order.Action.Limits.MemoryBytes = a.Limits.MemoryBytes
	}
	order.Action.Limits.DiskBytes, order.Action.Limits.Pids = a.Limits.DiskBytes, a.Limits.Pids
	return f.CarryOut(ctx, term, farm, order)
}

// PublishedReport is the JSON output of gavel rebuild deb and gavel rebuild gotoolchain for a build on this machine. It
// compares the result with the published files.
type PublishedReport struct {
	What string `json:"what"` // in words, such as "base-files 12.4 from its source"
	// Equal is true if the outputs match every published digest.
	Equal     bool             `json:"equal"`
	Published []publishedEntry `json:"published"`
	Status    string           `json:"status"`
	ExitCode  uint32           `json:"exit_code"`
	Outputs   []client.Output  `json:"outputs"`
	Image     string           `json:"image"`
	InputRoot digest.Digest    `json:"input_root"`
	Notes     []string         `json:"notes"`
	RunMillis int64            `json:"run_millis"`
	// Differences explain why files are not equal. They are set only if the published files
	// are available.
	Differences *diff.Report `json:"differences,omitempty"`
}

type publishedEntry struct {
	Path   string        `json:"path"`
	Digest digest.Digest `json:"digest"` // as published
	Got    digest.Digest `json:"got"`    // empty if it was not made
	Match  bool          `json:"match"`
}

// Publish builds a directory on this machine and compares the result with the published
// digests.
func (b *bench) Publish(ctx context.Context, term *cli.Terminal, what, dir string, a *reapi.Action, img *image.Source, published []build.Expected) (*PublishedReport, error) {
	in, err := plaindir.Create(filepath.Join(b.dir, "inputs"))
	if err != nil {
		return nil, err
	}
	defer in.Close()
	if a.InputRoot, _, err = tree.Upload(ctx, cas.InProcess{Store: in}, dir, tree.Options{}); err != nil {
		return nil, err
	}
	raw, command, err := a.Encode()
	if err != nil {
		return nil, err
	}
	for _, blob := range [][]byte{raw, command} {
		if err := in.Put(ctx, cas.Of(blob), bytes.NewReader(blob)); err != nil {
			return nil, err
		}
	}
	plan, err := rebuild.New(ctx, a, in)
	if err != nil {
		return nil, err
	}
	o := rebuild.Options{Runner: b.runner, Dir: b.dir, OutputDir: b.output, Log: b.log, Progress: func(line string) { term.Say("%s", line) }}
	if img != nil {
		o.Image = &img.Image
	}
	built, err := plan.Build(ctx, o)
	if err != nil {
		return nil, err
	}
	return newPublishedReport(what, built, rebuild.Expect(built.Manifest, published)), nil
}

func newPublishedReport(what string, b *rebuild.Built, matches []rebuild.Match) *PublishedReport {
	r := &PublishedReport{
		What: what, Equal: len(matches) > 0, Published: []publishedEntry{}, Status: b.Manifest.Status.String(), ExitCode: b.Manifest.ExitCode,
		Outputs: []client.Output{}, Image: b.Root, InputRoot: b.InputRoot.OCI(), Notes: append([]string{}, b.Notes...), RunMillis: b.RunNanos / 1e6,
	}
	met := make(map[string]bool)
	for _, m := range matches {
		e := publishedEntry{Path: m.Path, Digest: client.SHA256(m.Digest[:]), Match: m.Equal()}
		if m.Found {
			e.Got = client.SHA256(m.Got[:])
		}
		r.Published = append(r.Published, e)
		r.Equal, met[m.Path] = r.Equal && e.Match, e.Match
	}
	for _, o := range b.Manifest.Outputs {
		if o.Type != build.OutputFile {
			continue
		}
		out := client.Output{Path: o.Path, Digest: client.SHA256(o.Digest[:]), Size: o.Size}
		if match, ok := met[o.Path]; ok {
			out.ExpectedMatch = &match
		}
		r.Outputs = append(r.Outputs, out)
	}
	return r
}

// shownMatches is how many equal files are listed by name.
const shownMatches = 5

func (r *PublishedReport) print(term *cli.Terminal, log *client.Tail, asJSON bool) error {
	if asJSON {
		return json.NewEncoder(cli.DefusedJSON(term.Out)).Encode(r)
	}
	if r.Equal {
		term.Print("%s  %s: this machine's result equals the published one", term.Paint(cli.Green, "equal"), r.What)
	} else {
		term.Print("%s  %s: this machine's result is not the published one", term.Paint(cli.Red, "differs"), r.What)
	}
	equal := 0
	for _, e := range r.Published {
		switch {
		case e.Match && equal < shownMatches:
			term.Print("  %s equals the published %s", diff.QuoteWhole(e.Path), e.Digest)
		case e.Got == "":
			term.Print("  %s was not made; it was published as %s", diff.QuoteWhole(e.Path), e.Digest)
		case !e.Match:
			term.Print("  %s is %s; it was published as %s", diff.QuoteWhole(e.Path), e.Got, e.Digest)
		}
		if e.Match {
			equal++
		}
	}
	if equal > shownMatches {
		term.Print("  and %s more equal what was published", words.Count(equal-shownMatches, "file"))
	}
	for _, n := range r.Notes {
		term.Print("  %s", n)
	}
	if r.Differences != nil {
		if err := cli.RenderDefused(term.Out, r.Differences.Text); err != nil {
			return fmt.Errorf("printing the differences: %w", err)
		}
	}
	if how := client.Failure(r.Status, r.ExitCode); how != "" {
		term.Print("  the command failed: %s. The end of its log:", how)
		for _, line := range log.Lines(client.ShownLogLines) {
			term.Print("  | %s", line)
		}
	}
	term.Print("  built in %s in %d ms", r.Image, r.RunMillis)
	return nil
}

// exit returns nil if the files are equal, and otherwise an error with exit status 1.
func (r *PublishedReport) exit() error {
	if !r.Equal {
		return &cli.Exit{Code: client.ExitFailed}
	}
	return nil
}
