//go:build linux

package image

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"

	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/base/imageenv"
	"gavel/internal/display"
	"gavel/internal/display/words"
	"gavel/internal/ociimage"
	"gavel/internal/project/upload"
	"gavel/internal/protocol/trialfarm"
	"gavel/sandbox"
	"gavel/sandbox/image"
	"gavel/sandbox/rootfs"
)

func addCommand() *cobra.Command {
	var arch string
	c := connect.Command(&cobra.Command{
		Use:   "add NAME SOURCE",
		Short: "add an image to the farm and name it",
		Long: `Reads an image from SOURCE, uploads the parts that the farm does not have, and
gives it the name NAME.

  gavel image add debian:12 debootstrap:bookworm?include=gcc,make

SOURCE is one of:
  FILE                a file of docker save or of an OCI tool; it may be
                      compressed with gzip, bzip2, xz or zstd
  DIR                 an OCI layout (it has a file oci-layout), or else a root
                      directory
  debootstrap:SUITE   a Debian root that is made now, such as
                      debootstrap:bookworm?include=gcc,make (also
                      variant=minbase or buildd, and mirror=URL); needs root
  docker://REF        from a registry: docker://docker.io/library/debian:12. You
                      can leave docker:// out if REF begins with a host
  docker-archive:FILE, oci:PATH, dir:DIR
                      the same, if gavel does not recognise what PATH is

Everybody who may submit builds can read the farm's images, so put no secrets
into them. From a root directory gavel leaves out what gavel submit leaves out,
and names it: a farm's directory, known secrets that git does not track, such as
.env and private keys, and the private parts of each .git. A line such as
!/etc/app/test.key in DIR/.gavelignore puts a file in. An archive and an image
from a registry are added as they are.

If you used NAME before, it now means the new image. Builds that name an image
by its digest are not affected. The farm also keeps the digests of the image's
manifest and index, if SOURCE has them, so that NAME@sha256:... finds it.

What a build finds in the image:
  - The image's variables (ENV), above all PATH. --env overrides them.
  - HOME is /tmp, because nothing else of an image can be written to.
  - If COMMAND is a relative path that is not in the build's directory, it is
    looked for in the image's working directory.
  - Entry point, user and volumes of the image have no effect.

The digest is the image's own, as docker image inspect prints it. The digest of
a directory depends only on its files: the same files have the same digest on
every machine. --json prints {"name","digest","size"}.`,
		Args: cli.Wants("NAME", "SOURCE"),
	}, connect.Requester, "print the result as JSON; progress goes to standard error", func(ctx context.Context, call *connect.Call) error {
		return addImage(ctx, call, arch)
	})
	c.Flags().StringVar(&arch, "arch", "", "the `PROCESSOR` that the image is for, amd64 or arm64 (default: that of the default pool's workers)")
	return c
}

func addImage(ctx context.Context, call *connect.Call, arch string) error {
	if arch != "" && arch != "amd64" && arch != "arm64" {
		return cli.Usage("--arch is %q, want amd64 or arm64", arch)
	}
	term, name, source := call.Term, call.Args[0], call.Args[1]
	if err := ociimage.CheckName(name); err != nil {
		return cli.Usage("%v", err)
	}
	farm, err := call.Connect(ctx)
	if err != nil {
		return err
	}
	info, err := farm.Info(ctx)
	if err != nil {
		return err
	}
	if trialfarm.Farm(info) {
		return cli.Refused(trialfarm.Lacks("images"))
	}
	arch = cmp.Or(arch, display.Processor(info, ""))
	stop := term.During(ctx, "reading and packing the image")
	told := upload.Observer{Say: term.Say}
	src, err := image.Open(ctx, source, image.Options{Arch: arch, Select: told.SelectImage, Progress: func(line string) { term.Say("%s", line) }})
	stop()
	if err != nil {
		return cli.Refused(fmt.Errorf("reading the image: %w. Nothing was added", err))
	}
	defer src.Close()
	term.Say("unpacking the image once, to check that workers can")
	stop = term.During(ctx, "unpacking the image")
	err = tryUnpacking(ctx, src.Image, arch)
	stop()
	if err != nil {
		return cli.Refused(fmt.Errorf("the image cannot be unpacked: %w. Nothing was added", err))
	}
	surroundings, err := imageenv.Of(src.Image.Config)
	if err != nil {
		return cli.Refused(fmt.Errorf("reading the image: %w. Nothing was added", err))
	}
	term.Watch(farm)
	added, err := farm.PutImageWithManifests(ctx, name, source, src.Image, src.Manifests)
	if err != nil {
		return err
	}
	describeSurroundings(term, surroundings)
	if call.JSON {
		return json.NewEncoder(term.Out).Encode(map[string]any{"name": name, "digest": added.Digest, "size": added.Bytes})
	}
	term.Print("%s  %s  %s", name, added.Digest, words.Size(int64(added.Bytes)))
	return nil
}

// tryUnpacking unpacks an image once. If this fails, no worker could use the image, so it is
// not added.
func tryUnpacking(ctx context.Context, img sandbox.Image, arch string) error {
	dir, err := os.MkdirTemp("", "gavel-image-")
	if err != nil {
		return err
	}
	return errors.Join(rootfs.Unpack(ctx, img, filepath.Join(dir, "root"), rootfs.Options{Arch: arch}), rootfs.Remove(dir))
}

// describeSurroundings prints which of an image's environment variables builds get, and which of its settings, such as
// the working directory, they do not get.
func describeSurroundings(term *cli.Terminal, s imageenv.Settings) {
	var names []string
	for _, kv := range s.Env {
		name, _, _ := strings.Cut(kv, "=")
		names = append(names, name)
	}
	if len(names) > 0 {
		term.Say("builds in this image get its variables %s, unless --env sets them", strings.Join(names, ", "))
	}
	if s.WorkDir != "" {
		term.Say("builds start in the copy of their own directory, not in the image's working directory %s", s.WorkDir)
	}
	for _, line := range s.Left {
		term.Say("%s", line)
	}
}
