//go:build linux

package releasing

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path"
	"path/filepath"
	"slices"

	"gavel/api/client"
	"gavel/cas"
	"gavel/cas/layout"
	"gavel/cas/tree"
	"gavel/cmd/gavel/cli"
	"gavel/internal/release/jobfile"
	"gavel/internal/release/recipe"
	"gavel/internal/release/verifying"
	"gavel/sandbox"
	"gavel/sandbox/image"
	"gavel/sandbox/rootfs"
	"gavel/verify/diff"
	"gavel/worker/rebuild"
)

// Rebuilt is what gavel rebuild --release prints as JSON.
type Rebuilt struct {
	Tag    string `json:"tag"`
	Commit string `json:"commit"`
	// Equal says that every job ended with 0 and made the same files, links, directories and modes.
	Equal       bool            `json:"equal"`
	Jobs        []string        `json:"jobs"`    // that ran; the first one that differs is the last
	Outputs     []client.Output `json:"outputs"` // the files of the released jobs that are equal
	Differences []string        `json:"differences"`
	// OwnTools says that a job has no image, so it ran with this machine's tools.
	OwnTools bool `json:"own_tools"`
	// Diff explains the files that differ, as gavel diff does. It is nil if none could be compared.
	Diff *diff.Report `json:"diff,omitempty"`
	// NotAtHand are the outputs that differ, and whose released content is neither in the folder nor the reader's file.
	NotAtHand []string `json:"not_at_hand,omitempty"`
}

// rebuilder builds the jobs of one release on this machine.
type rebuilder struct {
	*verifying.Checked
	rebuild.Options
	file    string // that the reader named
	source  string // of the image, as the user named it
	temp    string
	inputs  *layout.Dir
	images  map[string]*image.Source
	results recipe.Results
}

// Rebuild runs the jobs of a verified release on this machine, each with the outputs that it got here. imageSource, unless
// empty, is tried before the folder and the registries. o.OutputDir, unless empty, gets the outputs. file is the one
// that was checked.
func Rebuild(ctx context.Context, c *verifying.Checked, file string, o rebuild.Options, imageSource string) (_ *Rebuilt, err error) {
	if err := c.Commit.Use(c.Proof.Release.Recipe); err != nil { // a further proof may have had another
		return nil, err
	}
	b := &rebuilder{Checked: c, Options: o, file: file, source: imageSource, images: map[string]*image.Source{}, results: recipe.Results{}}
	if b.temp, err = os.MkdirTemp(o.Dir, "release-"); err != nil {
		return nil, err
	}
	defer func() {
		for _, img := range b.images {
			err = errors.Join(err, img.Close())
		}
		err = errors.Join(err, rootfs.Remove(b.temp))
	}()
	if err := os.Chmod(b.temp, 0o755); err != nil { // the sandbox runs as another user
		return nil, err
	}
	if b.inputs, err = layout.Create(filepath.Join(b.temp, "inputs")); err != nil {
		return nil, err
	}
	defer b.inputs.Close()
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
	root, _ := recipe.Image(j)
	plan, err := b.plan(ctx, j, root)
	o := b.Options
	if err == nil && root != sandbox.HostRoot {
		o.Image, err = b.image(ctx, root)
	}
	if err != nil {
		return err
	}
	o.OutputDir, o.Progress = filepath.Join(b.temp, fmt.Sprint("outputs-", len(out.Jobs))), func(line string) { b.Progress(j.Name + ": " + line) }
	o.Profile = sandbox.Profile(verifying.ProfileOf(b.Proof, j))
	built, err := plan.Build(ctx, o)
	if err != nil {
		return err
	}
	out.Jobs, out.OwnTools = append(out.Jobs, j.Name), out.OwnTools || o.Image == nil
	out.Differences = append(out.Differences, verifying.DifferingJob(b.Proof, j, built.Manifest)...)
	if len(out.Differences) > 0 && built.OtherProfile != "" {
		out.Differences = append(out.Differences, "job "+j.Name+": "+built.OtherProfile)
	}
	if len(j.Outputs()) == 0 {
		return nil
	}
	if len(out.Differences) > 0 {
		if err := out.explain(ctx, b.sides(j, built.Manifest, o.OutputDir)); err != nil {
			b.Progress("the causes are unknown: " + err.Error()) // the difference stands without them
		}
	}
	released := slices.Contains(b.Commit.Jobs, j)
	for _, m := range verifying.Made(built.Manifest) {
		m.Local = filepath.Join(o.OutputDir, filepath.FromSlash(m.Path))
		b.results[j] = append(b.results[j], m)
		if released && m.Type == tree.File && len(out.Differences) == 0 {
			out.Outputs = append(out.Outputs, client.Output{Path: path.Join(j.Dir, m.Path), Digest: m.Digest.OCI(), Size: uint64(m.Digest.Size)})
		}
	}
	if b.OutputDir == "" || !released && len(out.Differences) == 0 {
		return nil
	}
	return os.CopyFS(filepath.Join(b.OutputDir, filepath.FromSlash(j.Dir)), os.DirFS(o.OutputDir))
}

func (b *rebuilder) plan(ctx context.Context, j *jobfile.Job, root string) (*rebuild.Plan, error) {
	prepared, err := b.Commit.Prepare(ctx, j, verifying.ConfigOf(b.Proof, root))
	if err != nil {
		return nil, err
	}
	a, err := prepared.Action(b.results)
	if err != nil {
		return nil, err
	}
	if _, err := a.Upload(ctx, cas.InProcess{Store: b.inputs}); err != nil {
		return nil, err
	}
	return rebuild.New(ctx, &a.Action, b.inputs)
}

// image takes an image from the first source that has it. Only the user and the commit name a registry.
func (b *rebuilder) image(ctx context.Context, root string) (*sandbox.Image, error) {
	if known := b.images[root]; known != nil {
		return &known.Image, nil
	}
	var sources []string
	if b.source != "" {
		sources = append(sources, b.source)
	}
	if inFolder, exists := verifying.ImageSource(b.Commit, b.Folder, root); exists {
		sources = append(sources, inFolder)
	}
	errs := []error{fmt.Errorf("the image %s is not at hand: name its source with --image, or ask for a folder of gavel release --with-inputs", root)}
	for _, source := range append(sources, b.Commit.Images...) {
		img, err := image.Open(ctx, source, image.Options{Progress: b.Progress})
		if err == nil && img.Image.Root() == root {
			b.images[root] = img
			return &img.Image, nil
		} else if err == nil {
			err = errors.Join(fmt.Errorf("%s is another image, %s", source, img.Image.Root()), img.Close())
		}
		errs = append(errs, err)
	}
	return nil, errors.Join(errs...)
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
