package image

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"runtime"
	"slices"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
	"gavel/internal/display/words"
)

func Command() *cobra.Command {
	c := &cobra.Command{
		Use:   "image",
		Short: "manage the images that builds run in",
		Long: `Manages the images of a farm. An image is a root file system in which builds
run. No registry is needed.

  gavel image add debian:12 debootstrap:bookworm?include=build-essential
  gavel image add app app.tar   # a file of docker save, podman save or skopeo
  gavel image add app ./layout  # an OCI layout, or any root directory
  gavel image add app docker://registry.example/app:1.2
  gavel image allow registry.example  # the farm pulls what Bazel's actions name
  gavel image list
  gavel image show debian:12
  gavel image rm app && gavel image gc
  gavel submit --image debian:12 --output app . -- make

The farm's own store keeps the images, and each worker fetches an image once.
All kinds of sandbox can run it. An image is identified by the digest of its
config, which covers every byte of the image.`,
		Args: cli.Wants(),
		RunE: cli.Action(func(_ context.Context, c *cobra.Command, _ []string) error { return c.Help() }),
	}
	c.AddCommand(addCommand(), listCommand(), showCommand(), removeCommand(), collectCommand(),
		allowCommand(), disallowCommand(), allowedCommand())
	return c
}

// ImageReport is an image as --json prints it. add prints only the first three fields.
type ImageReport struct {
	Name     string        `json:"name"`   // the first, empty for none
	Digest   string        `json:"digest"` // of the config: what --image takes
	Size     uint64        `json:"size"`   // bytes of config and uncompressed layers
	Names    []string      `json:"names"`
	Platform string        `json:"platform"`
	Source   string        `json:"source"`
	AddedBy  string        `json:"added_by"`
	Added    string        `json:"added"` // RFC 3339
	Layers   []layerReport `json:"layers"`
	// Manifests are the digests of manifests and indexes that name the image too.
	Manifests []string `json:"manifests"`
}

type layerReport struct {
	Digest string `json:"digest"` // of the uncompressed archive
	Size   uint64 `json:"size"`
}

func newImageReport(i *gavelv1.Image) ImageReport {
	r := ImageReport{
		Digest: i.Digest, Size: i.Bytes, Names: slices.Clone(i.Names), Platform: i.Platform, Source: i.Source, AddedBy: i.AddedByName,
		Added: time.UnixMilli(i.AddedWallMillis).UTC().Format(time.RFC3339), Layers: []layerReport{},
		Manifests: append([]string{}, i.Manifests...),
	}
	if r.Names == nil {
		r.Names = []string{}
	}
	if len(r.Names) > 0 {
		r.Name = r.Names[0]
	}
	for _, l := range i.Layers {
		r.Layers = append(r.Layers, layerReport{client.SHA256(l.Digest).String(), l.Bytes})
	}
	return r
}

func listCommand() *cobra.Command {
	return connect.Command(&cobra.Command{
		Use:   "list",
		Short: "show all images of the farm",
		Long: `Shows all images of the farm with their names. The size is that of all layers,
uncompressed.

  gavel image list --farm farm

gavel image gc removes images without a name, unless a running build needs them.`,
		Args: cli.Wants(),
	}, connect.Requester, "print a list as JSON", connect.First(func(ctx context.Context, farm *client.Farm, call *connect.Call) error {
		r, err := farm.Farm().Images(ctx, &gavelv1.ImagesRequest{})
		if err != nil {
			return fmt.Errorf("asking for images: %w", refusal.Plain(err))
		}
		return writeImages(call.Term, r.Images, call.JSON)
	}))
}

func writeImages(term *cli.Terminal, list []*gavelv1.Image, asJSON bool) error {
	if asJSON {
		out := []ImageReport{}
		for _, i := range list {
			out = append(out, newImageReport(i))
		}
		return json.NewEncoder(term.Out).Encode(out)
	}
	if len(list) == 0 {
		term.Print("the farm has no images: gavel image add NAME SOURCE adds one")
		return nil
	}
	t := ui.NewTable("NAME", "DIGEST", "SIZE", "PLATFORM", "ADDED BY", "ADDED")
	t.Columns[3].Optional = true
	for _, i := range list {
		added := ui.Cell{Text: newImageReport(i).Added}
		if at, err := time.Parse(time.RFC3339, added.Text); err == nil {
			added.Shown = ui.Age(at) + " ago"
		}
		t.Row(cmp.Or(strings.Join(i.Names, ", "), "(none)"), ui.Cell{Text: i.Digest, Shown: fmt.Sprintf("%.19s", i.Digest)},
			words.Size(int64(i.Bytes)), i.Platform, i.AddedByName, added)
	}
	return t.Print(term)
}

func showCommand() *cobra.Command {
	return connect.Command(&cobra.Command{
		Use:   "show IMAGE",
		Short: "show an image's names, source and layers",
		Long: `Shows an image, by its name or at least 8 digits of its digest: all its names, where it came from, and
its layers, the oldest first.

  gavel image show debian:12`,
		Args: cli.Wants("IMAGE"),
	}, connect.Requester, "print it as JSON", connect.First(func(ctx context.Context, farm *client.Farm, call *connect.Call) error {
		call.Term.Watch(farm)
		found, err := farm.FindImage(ctx, call.Args[0])
		if err != nil {
			return err
		}
		return newImageReport(found).write(call.Term, call.JSON)
	}))
}

func (r ImageReport) write(term *cli.Terminal, asJSON bool) error {
	if asJSON {
		return json.NewEncoder(term.Out).Encode(r)
	}
	term.Print("%s", term.Paint(cli.Bold, r.Digest))
	if len(r.Names) > 0 {
		term.Print("  names     %s", strings.Join(r.Names, ", "))
	}
	term.Print("  platform  %s%s", r.Platform, foreign(r.Platform))
	term.Print("  size      %s", words.Size(int64(r.Size)))
	term.Print("  source    %s", r.Source)
	term.Print("  added     %s by %s", r.Added, r.AddedBy)
	for _, d := range r.Manifests {
		term.Print("  manifest  %s", d)
	}
	for _, l := range r.Layers {
		term.Print("  layer     %s  %s", l.Digest, words.Size(int64(l.Size)))
	}
	return nil
}

// foreign returns a remark if an image's platform is not this machine's, and otherwise "".
func foreign(platform string) string {
	if platform == "linux/"+runtime.GOARCH {
		return ""
	}
	return " (not this machine's, which is linux/" + runtime.GOARCH + ")"
}

func removeCommand() *cobra.Command {
	return connect.Command(&cobra.Command{
		Use:   "rm NAME",
		Short: "remove a name of an image",
		Long: `Removes a name of an image, but not the image.

  gavel image rm app
  gavel image rm app --key farm/keys/admin  # anybody's name, by the admin

You can still use the image by its digest or by its other names. gavel image gc
removes images that have no name.`,
		Args: cli.Wants("NAME"),
	}, connect.Requester, connect.NoJSON, connect.First(func(ctx context.Context, farm *client.Farm, call *connect.Call) error {
		r, err := farm.Farm().RemoveImage(ctx, &gavelv1.RemoveImageRequest{Name: call.Args[0]})
		if err != nil {
			return cli.Refused(fmt.Errorf("the name was not removed: %w", refusal.Plain(err)))
		}
		call.Term.Print("removed the name %s; the image %s itself was not removed", call.Args[0], r.Digest)
		return nil
	}))
}

func collectCommand() *cobra.Command {
	var dry bool
	c := connect.Command(&cobra.Command{
		Use:   "gc",
		Short: "remove images without a name",
		Long: `Removes the images that you added and that have no name any more, with all
layers that no other image needs.

  gavel image gc --dry-run
  gavel image gc --key farm/keys/admin  # images of everybody, by the admin

Images that a running build needs stay, and so do those that somebody asked for
in the last 20 seconds. Workers remove images by themselves, first those that
were not used for the longest time.`,
		Args: cli.Wants(),
	}, connect.Requester, "print the result as JSON", connect.First(func(ctx context.Context, farm *client.Farm, call *connect.Call) error {
		r, err := farm.Farm().CollectImages(ctx, &gavelv1.CollectImagesRequest{DryRun: dry})
		if err != nil {
			return fmt.Errorf("collecting images: %w", refusal.Plain(err))
		}
		return writeCollected(call.Term, r, dry, call.JSON)
	}))
	c.Flags().BoolVar(&dry, "dry-run", false, "only show what would be removed")
	return c
}

func writeCollected(term *cli.Terminal, r *gavelv1.CollectImagesResponse, dry, asJSON bool) error {
	if asJSON {
		list := []ImageReport{}
		for _, i := range r.Images {
			list = append(list, newImageReport(i))
		}
		return json.NewEncoder(term.Out).Encode(map[string]any{"images": list, "blobs": r.Blobs, "bytes": r.Bytes, "dry_run": dry})
	}
	verb := "removed"
	if dry {
		verb = "would remove"
	}
	for _, i := range r.Images {
		term.Print("%s %s (%s)", verb, i.Digest, i.Source)
	}
	term.Print("%s %s, %s of the store", verb, words.Count(int64(len(r.Images)), "image"), words.Size(int64(r.Bytes)))
	return nil
}
