//go:build linux

package rebuild

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"

	"gavel/cas"
	"gavel/cas/plaindir"
	"gavel/internal/project/jobfile"
	"gavel/internal/release/recipe"
	"gavel/internal/release/verifying"
	"gavel/sandbox"
	"gavel/sandbox/image"
	"gavel/sandbox/rootfs"
	"gavel/worker/rebuild"
)

// builder runs the jobs of a commit on this machine. Each job gets the locally built outputs of the jobs that it needs.
type builder struct {
	rebuild.Options
	commit *recipe.Commit
	source string // of the image, as the user named it
	folder string // of the release, which may have the image; "" if there is none

	temp    string
	inputs  *plaindir.Dir
	images  map[string]*image.Source
	results recipe.Results
	ran     int
}

// open makes the builder's directory. The caller must call close, also after an error.
func (b *builder) open() (err error) {
	b.images, b.results = map[string]*image.Source{}, recipe.Results{}
	if b.temp, err = os.MkdirTemp(b.Dir, "release-"); err != nil {
		return err
	}
	if err := os.Chmod(b.temp, 0o755); err != nil { // the sandbox runs as another user
		return err
	}
	b.inputs, err = plaindir.Create(filepath.Join(b.temp, "inputs"))
	return err
}

func (b *builder) close() (err error) {
	for _, img := range b.images {
		err = errors.Join(err, img.Close())
	}
	if b.inputs != nil {
		b.inputs.Close()
	}
	if b.temp != "" {
		err = errors.Join(err, rootfs.Remove(b.temp))
	}
	return err
}

// build runs a job, and returns the directory with its outputs. It adds them to b.results.
func (b *builder) build(ctx context.Context, j *jobfile.Job, profile sandbox.Profile) (_ *rebuild.Built, dir string, err error) {
	o := b.Options
	var config []byte
	if root, _ := recipe.Image(j); root != sandbox.HostRoot {
		if o.Image, err = b.image(ctx, root); err != nil {
			return nil, "", err
		}
		config = o.Image.Config
	}
	plan, err := b.plan(ctx, j, config)
	if err != nil {
		return nil, "", err
	}
	b.ran++
	o.OutputDir, o.Profile = filepath.Join(b.temp, fmt.Sprint("outputs-", b.ran)), profile
	o.Progress = func(line string) { b.Progress(j.Name + ": " + line) }
	built, err := plan.Build(ctx, o)
	if err != nil || len(j.Outputs()) == 0 {
		return built, "", err
	}
	for _, m := range verifying.Made(built.Manifest) {
		m.Local = filepath.Join(o.OutputDir, filepath.FromSlash(m.Path))
		b.results[j] = append(b.results[j], m)
	}
	return built, o.OutputDir, nil
}

// saveOutputs copies a job's outputs into the output directory, if the user has named one.
func (b *builder) saveOutputs(j *jobfile.Job, dir string) error {
	if b.OutputDir == "" {
		return nil
	}
	return os.CopyFS(filepath.Join(b.OutputDir, filepath.FromSlash(j.Dir)), os.DirFS(dir))
}

func (b *builder) plan(ctx context.Context, j *jobfile.Job, config []byte) (*rebuild.Plan, error) {
	prepared, err := b.commit.Prepare(ctx, j, config)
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

// image opens the image with the digest root from the first source that has it: the user's --image, the release's
// folder, or the commit's addresses. So only the user and the commit can make it contact a registry.
func (b *builder) image(ctx context.Context, root string) (*sandbox.Image, error) {
	if known := b.images[root]; known != nil {
		return &known.Image, nil
	}
	var sources []string
	if b.source != "" {
		sources = append(sources, b.source)
	}
	if inFolder, exists := verifying.ImageSource(b.commit, b.folder, root); exists && b.folder != "" {
		sources = append(sources, inFolder)
	}
	errs := []error{fmt.Errorf("the image %s is not at hand: name its source with --image, or ask for a folder of gavel release --with-inputs", root)}
	for _, source := range append(sources, b.commit.Images...) {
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
