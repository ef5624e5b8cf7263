package rebuild

import (
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"time"

	"gavel/api/action"
	"gavel/cas"
	"gavel/cas/inputcache"
	"gavel/raftfsm/build"
	"gavel/sandbox"
	"gavel/worker/engine"
)

// Options configure the build of a plan.
type Options struct {
	Runner sandbox.Runner
	// Image is the image that the build runs in; nil for the machine's own root.
	Image *sandbox.Image
	// Profile is the sandbox profile of the original build. If Runner does not support it, the build runs under the closest
	// profile.
	Profile sandbox.Profile
	// Dir is a directory for the inputs. Nothing else may use it during the call.
	Dir string
	// OutputDir is emptied first and then receives the outputs.
	OutputDir string
	// AllowChanged allows inputs or an image that differ from those in the statement.
	AllowChanged bool
	// Log receives the command's output.
	Log io.Writer
	// Progress, if set, gets a sentence before each step that takes time.
	Progress func(string)
}

// Built is the result of a plan.
type Built struct {
	Manifest *build.Manifest
	// InputRoot is the digest of the input tree that was used, and Root is the name of the image. They can differ from
	// those in the provenance statement only if Options.AllowChanged was set.
	InputRoot cas.Digest
	Root      string
	// Notes are sentences about how the build ended, for the user.
	Notes []string
	// OtherProfile, unless empty, is a message that the build ran under a different sandbox profile than the original. Show
	// it if the result differs.
	OtherProfile string
	// SetupNanos is the time until the command started, and RunNanos the time that it took.
	SetupNanos, RunNanos int64
	Started, Finished    time.Time
}

// Build runs the build. An error that wraps ErrInputs names the inputs that differ from the
// statement's. Other errors come from the sandbox or the machine.
func (p *Plan) Build(ctx context.Context, o Options) (*Built, error) {
	if o.Progress == nil {
		o.Progress = func(string) {}
	}
	from, err := p.source(o.AllowChanged)
	if err != nil {
		return nil, err
	}
	root, err := p.loadImage(ctx, &o)
	if err != nil {
		return nil, err
	}
	o.Progress(fmt.Sprintf("materialising %d input files, %d bytes", p.Files, p.Bytes))
	cache, err := inputcache.Open(filepath.Join(o.Dir, "inputs"), inputcache.Config{TreeBytes: maxTreeBytes, BlobBytes: maxTreeBytes, Volumes: engine.Volumes(ctx, o.Runner, func(string) {})})
	if err != nil {
		return nil, err
	}
	defer cache.Close()
	runner, otherProfile := nearest(o.Runner, root, o.Profile)
	o.Runner = runner
	d := runner.Describe()
	checkout, err := cache.Materialise(ctx, from.root, from.from, inputcache.Options{UID: d.InputUID, GID: d.InputGID, Epoch: p.Action.InputEpoch(), NoVolume: runner.profile.OneUser})
	if err != nil {
		return nil, err
	}
	defer checkout.Release()
	if err := engine.ClearDir(o.OutputDir); err != nil {
		return nil, err
	}
	b := &Built{InputRoot: from.root, Root: root, OtherProfile: otherProfile, Started: time.Now()}
	if p.Action.Rows() > 0 {
		return b, b.shift(ctx, p.Action, checkout.Dir, from.from, o)
	}
	spec := engine.Spec(p.Action, checkout.Dir, o.OutputDir)
	spec.Root, spec.Log = root, o.Log
	o.Progress("running the command")
	res, err := engine.Perform(ctx, o.Runner, p.Action, spec, "")
	b.Finished = time.Now()
	if err != nil {
		return nil, err
	}
	b.Manifest, b.SetupNanos, b.RunNanos = res.Manifest, res.SetupNanos, res.RunNanos
	b.Notes = append(b.Notes, res.Notes...)
	return b, nil
}

// shift runs the actions of a shift (a build of many short actions), whose inputs are in dir. It leaves out actions
// that hit a limit, as the builder in a private pool does.
func (b *Built) shift(ctx context.Context, a *action.Action, dir string, from cas.Fetcher, o Options) error {
	of := *a
	of.InputRoot = b.InputRoot
	rows, err := of.ReadRows(func(d cas.Digest) (raw []byte, err error) {
		err = from.Fetch(ctx, []cas.Digest{d}, func(_ cas.Digest, r io.Reader) (err error) {
			raw, err = io.ReadAll(r)
			return err
		})
		return raw, err
	})
	if err != nil {
		return err
	}
	for _, r := range rows {
		r.Root = b.Root
	}
	o.Progress(fmt.Sprintf("running the %d actions of the shift", len(rows)))
	work := engine.Shift{Runner: o.Runner, Rows: rows, OutputDir: o.OutputDir, Log: o.Log, LeaveOut: true, Inputs: func(_ context.Context, row int) (string, func(), error) {
		return filepath.Join(dir, action.RowInputs(row)), func() {}, nil
	}}
	b.Manifest, err = work.Run(ctx)
	b.Finished = time.Now()
	b.RunNanos = int64(b.Finished.Sub(b.Started))
	return err
}

// source returns the input tree to build from.
func (p *Plan) source(allowChanged bool) (source, error) {
	switch {
	case len(p.Changed) == 0:
		return p.statedInputs(), nil
	case !allowChanged:
		var all []error
		for i, c := range p.Changed {
			if i == maxNamed {
				all = append(all, fmt.Errorf("and %d more", len(p.Changed)-i))
				break
			}
			all = append(all, errors.New(c.String()))
		}
		return source{}, fmt.Errorf("%w: %w", ErrInputs, errors.Join(all...))
	}
	return p.actualInputs()
}

// loadImage adds the build's image to the sandbox and returns its name. It returns sandbox.HostRoot for a build without an
// image.
func (p *Plan) loadImage(ctx context.Context, o *Options) (string, error) {
	want := p.Action.Root
	if want == sandbox.HostRoot {
		return want, nil
	}
	if o.Image == nil {
		return "", fmt.Errorf("%w: the build needs image %s, but no image was given", ErrInputs, want)
	}
	root := o.Image.Root()
	if root != want && !o.AllowChanged {
		return "", fmt.Errorf("%w: the build needs image %s, but image %s was given", ErrInputs, want, root)
	}
	taker, ok := o.Runner.(sandbox.ImageTaker)
	if !ok {
		return "", fmt.Errorf("this sandbox cannot run images, but the build needs image %s; choose another sandbox", want)
	}
	o.Progress("unpacking image " + root)
	taken, err := taker.TakeImage(ctx, *o.Image)
	if errors.Is(err, sandbox.ErrRefused) {
		return "", unusable("the image", err)
	}
	if err != nil {
		return "", fmt.Errorf("unpacking image %s: %w", root, err)
	}
	return taken, nil
}
