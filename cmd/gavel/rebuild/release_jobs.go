//go:build linux

package rebuild

import (
	"context"
	"errors"
	"path"
	"slices"

	"gavel/api/client"
	"gavel/cas/tree"
	"gavel/cmd/gavel/cli"
	"gavel/internal/project/jobfile"
	"gavel/internal/release/verifying"
	"gavel/sandbox"
	"gavel/verify/diff"
	"gavel/worker/rebuild"
)

// Rebuilt is the JSON output of gavel rebuild --release.
type Rebuilt struct {
	Tag    string `json:"tag"`
	Commit string `json:"commit"`
	// Equal is true if every job exited with status 0, and made the same files, links, directories and modes as in the
	// release.
	Equal       bool            `json:"equal"`
	Jobs        []string        `json:"jobs"`    // that ran; the first one that differs is the last
	Outputs     []client.Output `json:"outputs"` // the files of the released jobs that are equal
	Differences []string        `json:"differences"`
	// OwnTools is true if a job has no image, and therefore ran with this machine's tools.
	OwnTools bool `json:"own_tools"`
	// Diff explains the files that differ, as gavel diff does. It is nil if none could be compared.
	Diff *diff.Report `json:"diff,omitempty"`
	// NotAtHand lists the differing outputs that could not be compared, because their released content is neither in the
	// release's folder nor in the file that the user named.
	NotAtHand []string `json:"not_at_hand,omitempty"`
}

// rebuilder builds the jobs of a verified release.
type rebuilder struct {
	*verifying.Checked
	builder
	file string // that the reader named
}

// rebuildJobs runs the jobs of a verified release on this machine, and compares the results with the release. Each job gets
// the locally built outputs of the jobs that it needs.
//
// file is the released file that was checked. If imageSource is not empty, it is tried for images before the release's
// folder and the registries. If o.OutputDir is not empty, the outputs are copied there.
func rebuildJobs(ctx context.Context, c *verifying.Checked, file string, o rebuild.Options, imageSource string) (_ *Rebuilt, err error) {
	if err := c.Commit.Use(c.Proof.Release.Recipe); err != nil { // a further proof may have had another
		return nil, err
	}
	b := &rebuilder{c, builder{Options: o, commit: c.Commit, source: imageSource, folder: c.Folder}, file}
	defer func() { err = errors.Join(err, b.close()) }()
	if err := b.open(); err != nil {
		return nil, err
	}
	out := &Rebuilt{Tag: c.Commit.Tag, Commit: c.Commit.ID, Outputs: []client.Output{}, Differences: []string{}}
	for _, j := range c.Commit.All {
		if err := b.run(ctx, j, out); err != nil || len(out.Differences) > 0 {
			return out, err
		}
	}
	out.Equal = true
	return out, nil
}

func (b *rebuilder) run(ctx context.Context, j *jobfile.Job, out *Rebuilt) error {
	built, dir, err := b.build(ctx, j, sandbox.Profile(verifying.ProfileOf(b.Proof, j)))
	if err != nil {
		return err
	}
	out.Jobs, out.OwnTools = append(out.Jobs, j.Name), out.OwnTools || built.Root == sandbox.HostRoot
	out.Differences = append(out.Differences, verifying.DifferingJob(b.Proof, j, built.Manifest)...)
	if len(out.Differences) > 0 && built.OtherProfile != "" {
		out.Differences = append(out.Differences, "job "+j.Name+": "+built.OtherProfile)
	}
	switch {
	case len(j.Outputs()) == 0:
		return nil
	case len(out.Differences) > 0:
		if err := out.explain(ctx, b.sides(j, built.Manifest, dir)); err != nil {
			b.Progress("the causes are unknown: " + err.Error()) // the difference stands without them
		}
		return b.saveOutputs(j, dir)
	case !slices.Contains(b.Commit.Jobs, j):
		return nil
	}
	for _, m := range b.results[j] {
		if m.Type == tree.File {
			out.Outputs = append(out.Outputs, client.Output{Path: path.Join(j.Dir, m.Path), Digest: m.Digest.OCI(), Size: uint64(m.Digest.Size)})
		}
	}
	return b.saveOutputs(j, dir)
}

// Show prints the result, and returns an error unless it is equal. log is the end of what the jobs printed.
func (r *Rebuilt) Show(term *cli.Terminal, log *client.Tail, asJSON bool) (err error) {
	switch {
	case asJSON:
		err = term.JSON(r)
	case r.Equal:
		term.Print("%s  %s, commit %.12s: this machine built the same bytes", term.Paint(cli.Green, "equal"), r.Tag, r.Commit)
		for _, o := range r.Outputs {
			term.Print("  %s  %s", o.Path, o.Digest)
		}
	default:
		term.Print("%s  %s, commit %.12s: this machine got another result", term.Paint(cli.Red, "differs"), r.Tag, r.Commit)
		for _, difference := range r.Differences {
			term.Print("  %s", difference)
		}
		r.showCauses(term)
		for _, line := range log.Lines(client.ShownLogLines) {
			term.Say("  | %s", line)
		}
	}
	if r.OwnTools && !asJSON {
		term.Print("  a job has no image, so it ran with this machine's own tools, which may be others than the farm's")
	}
	if err == nil && !r.Equal {
		return &cli.Exit{Code: client.ExitFailed}
	}
	return err
}
