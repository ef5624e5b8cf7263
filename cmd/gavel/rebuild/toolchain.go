//go:build linux

package rebuild

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display/words"
	"gavel/internal/project/buildoptions"
	"gavel/sandbox"
	"gavel/sandbox/image"
	"gavel/sandbox/rootfs"
	"gavel/worker/rebuild/gotoolchain"
)

func rebuildToolchainCommand() *cobra.Command {
	f := &publishedFlags{}
	c := &cobra.Command{
		Use:   "gotoolchain VERSION",
		Short: "build a Go toolchain and compare it with the published one",
		Long: `Builds a Go toolchain from its sources, and compares every program in it (bin
and pkg/tool) with the toolchain that the Go project published.

  gavel rebuild gotoolchain --local 1.26.8  # on this machine
  gavel rebuild gotoolchain --farm farm --max-price 50 1.26.8

The go command fetches the module golang.org/toolchain and checks it against the
checksum database. If it was not checked, gavel says why. The Go in the sandbox
then builds the sources, without a network. A farm builds as for gavel submit
--expect.

The build runs with the machine's own tools, unless you name an image. It needs
bash, and a Go that is new enough to compile this version. It takes some minutes
and up to 8GiB of memory; --memory changes this.

Exit status with --local:
  0  equal
  1  different, or the build failed
  2  wrong usage, or there is no such toolchain
With a farm it is that of gavel submit: 5 if the result is not the published
one.`,
		Args: cli.Wants("VERSION"),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, args []string) error {
			f.Given = c.Flags().Changed
			return rebuildToolchain(ctx, cli.NewTerminal(c), f, args[0])
		}),
	}
	f.add(c)
	flags := c.Flags()
	flags.StringVar(&f.Image, "image", sandbox.HostRoot, "the root to build in: host, which means the machine's own tools, or with --local a `SOURCE` as for gavel image add, else an image of the farm")
	flags.DurationVar(&f.Timeout, "timeout", 2*time.Hour, "how long the build may run")
	return c
}

func rebuildToolchain(ctx context.Context, term *cli.Terminal, f *publishedFlags, version string) (err error) {
	var b *bench
	if f.local {
		if b, err = f.here.Open(ctx); err != nil { // first, while this process is small
			return err
		}
		defer func() { err = errors.Join(err, b.Close()) }()
	}
	term.Say("fetching the toolchain's module")
	t, err := gotoolchain.Fetch(ctx, version, "linux", runtime.GOARCH)
	if err != nil {
		return cli.Refused(err)
	}
	dir, err := os.MkdirTemp("", "gavel-toolchain-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, rootfs.Remove(dir)) }()
	source := filepath.Join(dir, "build")
	published, err := t.Unpack(ctx, source)
	if err != nil {
		return cli.Refused(err)
	}
	word := "checked against the checksum database"
	if !t.Vouched {
		word = "NOT checked against the Go project's checksum database: " + t.Unvouched
	}
	term.Say("go%s for %s/%s is %s, %s; it has %s", t.Version, t.OS, t.Arch, t.Sum, word, words.Count(len(published), "program"))
	env, err := buildoptions.ParseEnv(f.Env)
	if err != nil {
		return err
	}
	a := t.Action(f.Image, published, env)
	if !f.local {
		farm, err := client.ConnectKey(ctx, f.Farm, f.Key)
		if err != nil {
			return err
		}
		defer farm.Close()
		return f.submitPublished(ctx, term, farm, a, source, published)
	}
	if err := f.Limit(a); err != nil {
		return err
	}
	var img *image.Source
	if f.Image != sandbox.HostRoot {
		if img, err = image.Open(ctx, f.Image, image.Options{Progress: func(line string) { term.Say("%s", line) }}); err != nil {
			return cli.Refused(err)
		}
		defer img.Close()
		a.Root = img.Image.Root()
	}
	r, err := b.Publish(ctx, term, "go"+t.Version+" for "+t.OS+"/"+t.Arch+" from its sources", source, a, img, published)
	if err != nil {
		return err
	}
	if !t.Vouched {
		r.Notes = append(r.Notes, "the published module was "+word)
	}
	if err := r.print(term, b.Tail, f.JSON); err != nil {
		return err
	}
	return r.exit()
}
