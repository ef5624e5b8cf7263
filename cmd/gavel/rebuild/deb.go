//go:build linux

package rebuild

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/ociimage"
	"gavel/internal/project/buildoptions"
	"gavel/internal/project/upload"
	"gavel/raftfsm/build"
	"gavel/sandbox/image"
	"gavel/sandbox/rootfs"
	"gavel/verify/diff"
	"gavel/worker/rebuild/deb"
)

// debFlags are the flags of rebuild deb.
type debFlags struct {
	publishedFlags
	saveImage string
}

func rebuildDebCommand() *cobra.Command {
	f := &debFlags{}
	c := &cobra.Command{
		Use:   "deb PACKAGE[=VERSION]",
		Short: "build a Debian package and compare it with the archive's",
		Long: `Builds a Debian package from its source, and compares the result with the
package in Debian's archive.

  gavel rebuild deb --local base-files      # on this machine
  gavel rebuild deb --farm farm base-files  # on a farm
  gavel rebuild deb --local --save-image buildd hostname
  gavel rebuild deb --local --image buildd hostname

The source, and the digest of the archive's package, come from apt, which checks
the archive's signatures. gavel reads apt's sources and lists on this machine
and does not change them. A farm builds as for gavel submit --expect.

The build runs without a network, in reproducible-path/SOURCE-UPSTREAMVERSION.
It needs a root with the package's build dependencies. gavel makes one with
debootstrap (variant buildd), which needs root and takes about a minute. You can
keep it with --save-image, and use it again with --image.

The package's own tests run too, as on Debian's machines. If they fail here,
leave them out with --env DEB_BUILD_OPTIONS=nocheck. What counts is still the
archive's digest.

Not every package gives an equal result. One reason is the build dependencies:
the root has the versions of today, not those of the day when the archive built
the package. Its .buildinfo lists those. A version such as 1.07.1-3+b1 means
that the archive built an unchanged source again, with one more changelog entry.
gavel takes that entry from the archive's package.

Exit status with --local:
  0  equal
  1  different, or the build failed
  2  wrong usage, or there is no such package
With a farm it is that of gavel submit: 5 if the result is not the archive's.`,
		Args: cli.Wants("PACKAGE"),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			f.Given = c.Flags().Changed
			return rebuildDeb(ctx, cli.NewTerminal(c), f, args[0])
		}),
	}
	f.publishedFlags.add(c)
	flags := c.Flags()
	flags.StringVar(&f.Image, "image", "", "the root to build in: with --local a `SOURCE` as for gavel image add, else an image of the farm (default: a new root)")
	flags.StringVar(&f.saveImage, "save-image", "", "keep the new root in `DIR`, as an OCI layout")
	flags.DurationVar(&f.Timeout, "timeout", time.Hour, "how long the build may run")
	return c
}

func rebuildDeb(ctx context.Context, term *cli.Terminal, f *debFlags, text string) (err error) {
	name, version, err := deb.SplitName(text)
	if err != nil {
		return cli.Usage("%v", err)
	}
	var b *bench
	if f.local {
		if b, err = f.here.Open(ctx); err != nil { // first, while this process is small
			return err
		}
		defer func() { err = errors.Join(err, b.Close()) }()
	}
	dir, err := os.MkdirTemp("", "gavel-deb-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rootfs.Remove(dir)) }()
	apt, err := deb.Open(ctx, dir, func(line string) { term.Say("%s", line) })
	if err != nil {
		return cli.Refused(err)
	}
	p, err := apt.Find(ctx, name, version)
	if err != nil {
		return cli.Refused(err)
	}
	term.Say("the archive's %s is sha256:%x, from source %s %s", p.File, p.SHA256, p.Source, p.SourceVersion)
	source := filepath.Join(dir, "build")
	if err := apt.Fetch(ctx, p, source); err != nil {
		return cli.Refused(err)
	}
	if f.local {
		return f.buildHere(ctx, term, b, apt, p, source)
	}
	return f.buildOnFarm(ctx, term, apt, p, source)
}

// root opens the root file system in which the package is built. It creates one unless --image names one.
func (f *debFlags) root(ctx context.Context, term *cli.Terminal, apt *deb.Apt, p *deb.Package) (*image.Source, error) {
	from := f.Image
	if from == "" {
		var err error
		if from, err = madeOf(ctx, apt, p); err != nil {
			return nil, err
		}
	}
	src, err := image.Open(ctx, from, image.Options{Select: (&upload.Observer{Say: term.Say}).SelectImage, Progress: func(line string) { term.Say("%s", line) }})
	if err != nil {
		return nil, cli.Refused(err)
	}
	if f.saveImage != "" {
		if err := ociimage.WriteLayout(ctx, f.saveImage, src.Image); err != nil {
			return nil, errors.Join(cli.Refused(err), src.Close())
		}
	}
	return src, nil
}

// madeOf returns an image source, in the form that gavel image add takes, for a new root file system with the package's
// build dependencies.
func madeOf(ctx context.Context, apt *deb.Apt, p *deb.Package) (string, error) {
	packages, err := apt.BuildDependencies(ctx, p)
	if err != nil {
		return "", cli.Refused(err)
	}
	if err := apt.FindMirror(ctx, p); err != nil {
		return "", cli.Refused(err)
	}
	return p.ImageSource(packages), nil
}

func (f *debFlags) buildHere(ctx context.Context, term *cli.Terminal, b *bench, apt *deb.Apt, p *deb.Package, source string) error {
	img, err := f.root(ctx, term, apt, p)
	if err != nil {
		return err
	}
	defer img.Close()
	env, err := buildoptions.ParseEnv(f.Env)
	if err != nil {
		return err
	}
	a := p.Action(img.Image.Root(), env)
	if err := f.Limit(a); err != nil {
		return err
	}
	r, err := b.Publish(ctx, term, fmt.Sprintf("%s %s from its source", p.Name, p.Version), source, a, img, []build.Expected{p.Expected()})
	if err != nil {
		return err
	}
	adviseDeb(r)
	if !r.Equal && r.Published[0].Got != "" {
		r.Differences = f.explain(ctx, term, b, apt, p)
	}
	if err := r.print(term, b.Tail, f.JSON); err != nil {
		return err
	}
	return r.exit()
}

// adviseDeb adds notes to the report about possible causes of a difference that are not the package's fault.
func adviseDeb(r *PublishedReport) {
	switch {
	case r.Equal:
	case r.Published[0].Got != "":
		r.Notes = append(r.Notes, "the archive built it with the tools of that day (its .buildinfo lists them), and this machine with the tools in the root. This can be the reason for a difference")
	default:
		r.Notes = append(r.Notes, "--log FILE saves all that the build prints. If the package's own tests failed, leave them out with --env DEB_BUILD_OPTIONS=nocheck: what counts is still the archive's digest")
	}
}

// explain downloads the package from the Debian archive, and compares it with the local build. If that fails, it prints
// the reason and returns nil.
func (f *debFlags) explain(ctx context.Context, term *cli.Terminal, b *bench, apt *deb.Apt, p *deb.Package) *diff.Report {
	archives, err := os.MkdirTemp("", "gavel-archive-") // --work may have another package's files
	if err == nil {
		defer os.RemoveAll(archives)
		err = apt.FetchBinary(ctx, p, archives)
	}
	if err != nil {
		term.Say("the archive's package cannot be compared: %v", err)
		return nil
	}
	report, err := diffTrees(ctx, "the archive's", "this machine's", archives, b.output)
	if err != nil {
		term.Say("the archive's package cannot be compared: %v", err)
		return nil
	}
	return report
}

// buildOnFarm builds the package on a farm, and expects the digest that the Debian archive publishes.
func (f *debFlags) buildOnFarm(ctx context.Context, term *cli.Terminal, apt *deb.Apt, p *deb.Package, source string) error {
	farm, err := client.ConnectKey(ctx, f.Farm, f.Key)
	if err != nil {
		return err
	}
	defer farm.Close()
	if f.Image == "" {
		if f.Image, err = f.addRoot(ctx, term, farm, apt, p); err != nil {
			return err
		}
	}
	return f.submitPublished(ctx, term, farm, p.Action(f.Image, nil), source, []build.Expected{p.Expected()})
}

// addRoot adds a root for the package to the farm and returns its name, which is derived from
// the root's source.
func (f *debFlags) addRoot(ctx context.Context, term *cli.Terminal, farm *client.Farm, apt *deb.Apt, p *deb.Package) (string, error) {
	from, err := madeOf(ctx, apt, p)
	if err != nil {
		return "", err
	}
	sum := sha256.Sum256([]byte(from))
	name := "rebuild/" + p.Suite + ":" + hex.EncodeToString(sum[:6])
	term.Watch(farm)
	if _, err := farm.FindImage(ctx, name); err == nil {
		term.Say("the farm has image %s already", name)
		return name, nil
	}
	src, err := f.root(ctx, term, apt, p)
	if err != nil {
		return "", err
	}
	defer src.Close()
	_, err = farm.PutImage(ctx, name, from, src.Image)
	return name, err
}
