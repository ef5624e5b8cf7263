package proof

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/cmd/gavel/cli"
	"gavel/internal/display/words"
	"gavel/internal/farmdir"
	"gavel/internal/logins"
	"gavel/internal/ociimage"
)

// recallFlags are the flags of gavel recall.
type recallFlags struct {
	farm, key                   string
	worker, image, digest, purl string
	asJSON                      bool
}

// RecallCommand returns the command gavel recall.
func RecallCommand() *cobra.Command {
	var f recallFlags
	c := &cobra.Command{
		Use:   "recall",
		Short: "list all that was built with a worker, an image, a file or a package",
		Long: `Lists the steps that used something which turned out bad, and all steps that
used their outputs, with the files that they made. A step is a build, or one
action in a shift. Give one of these:

  gavel recall --worker worker-3                 # the results that it gave
  gavel recall --image debian                    # a name, or sha256:HEX
  gavel recall --digest sha256:HEX               # an input, by its SHA-256
  gavel recall --digest third_party/libz.a       # the same, from a copy of it
  gavel recall --package pkg:npm/left-pad@1.3.0  # without @1.3.0: any version

It sees the steps that you or your team requested, and those whose results you got
from the cache. Without --key it also looks at Bazel without a proxy, if --farm
has its key, FARM/keys/local. The admin also sees every step that the worker or
the image ran itself.

Exit status:
  0  it has looked at everything, whether or not it lists steps
  2  the list may lack steps, such as while a coordinator is away; or wrong usage
  4  the farm does not answer`,
		Args: cli.Wants(),
		RunE: cli.Action(func(ctx context.Context, c *cobra.Command, _ []string) error {
			return f.recall(ctx, cli.NewTerminal(c))
		}),
	}
	cli.FarmFlag(c, &f.farm)
	cli.KeyFlag(c, &f.key)
	c.Flags().StringVar(&f.worker, "worker", "", "the `NAME` or id of a worker, also of one that is gone")
	c.Flags().StringVar(&f.image, "image", "", "the digest of an image, or a `NAME`, which stands for all images that have had it")
	c.Flags().StringVar(&f.digest, "digest", "", "the `SHA256` of an input file, or the path of a copy")
	c.Flags().StringVar(&f.purl, "package", "", "the package `URL` of a dependency from a lock file")
	c.Flags().BoolVar(&f.asJSON, "json", false, "print JSON")
	return c
}

func (f *recallFlags) recall(ctx context.Context, term *cli.Terminal) error {
	in, err := f.request()
	if err != nil {
		return err
	}
	at, err := logins.Locate(f.farm)
	if err != nil {
		return err
	}
	keys := []string{f.key}
	local := at.Dir.Key(farmdir.KeyLocal)
	if f.key == "" && at.Dir != "" {
		if _, err := os.ReadFile(local); err == nil {
			keys = append(keys, local)
		}
	}
	found := &recallReport{Steps: []recalledStep{}, Lacks: []string{}}
	for _, key := range keys {
		if err := f.recallAs(ctx, at, key, in, found); err != nil {
			return err
		}
	}
	if f.asJSON {
		err = term.JSON(found)
	} else {
		found.show(term)
	}
	if found.Unsettled > 0 {
		term.Say("Not looked at: %s under way", words.Count(found.Unsettled, "build"))
	}
	if err == nil && len(found.Lacks) > 0 {
		return cli.Refused(fmt.Errorf("some steps may be missing from the list. %s", strings.Join(found.Lacks, ". ")))
	}
	return err
}

// request validates the flags and returns the recall request. It leaves out the worker or image, which recallAs fills
// in.
func (f *recallFlags) request() (*gavelv1.RecallRequest, error) {
	given := slices.DeleteFunc([]string{f.worker, f.image, f.digest, f.purl}, func(s string) bool { return s == "" })
	in := &gavelv1.RecallRequest{}
	switch {
	case len(given) != 1:
		return nil, cli.Usage("give exactly one of --worker, --image, --digest and --package")
	case f.digest != "":
		sum, err := digestOf(f.digest)
		in.Of = &gavelv1.RecallRequest_File{File: sum}
		return in, err
	case f.purl != "":
		if kind, name, _ := strings.Cut(f.purl, "/"); !strings.HasPrefix(kind, "pkg:") || name == "" {
			return nil, cli.Usage("--package %.100q is not a package URL: want one such as pkg:npm/left-pad@1.3.0", f.purl)
		}
		in.Of = &gavelv1.RecallRequest_Package{Package: f.purl}
	}
	return in, nil
}

// hexSum parses a SHA-256 or an id in the forms in which people copy it: bare, after "sha256:", or as HASH/SIZE.
func hexSum(text string) ([]byte, bool) {
	hash, size, _ := strings.Cut(strings.TrimPrefix(strings.ToLower(strings.TrimSpace(text)), "sha256:"), "/")
	sum, err := hex.DecodeString(hash)
	return sum, err == nil && len(sum) == sha256.Size && strings.Trim(size, "0123456789") == ""
}

// digestOf parses text as a SHA-256. If it is none, digestOf treats it as a path and hashes that file.
func digestOf(text string) ([]byte, error) {
	if sum, ok := hexSum(text); ok {
		return sum, nil
	}
	if info, err := os.Stat(text); err != nil || !info.Mode().IsRegular() {
		return nil, cli.Usage("--digest %.100q is neither a SHA-256 of 64 hex digits nor a file. The farm knows files by SHA-256, even if Bazel uses BLAKE3", text)
	}
	file, err := os.Open(text)
	if err != nil {
		return nil, cli.Refused(err)
	}
	defer file.Close()
	h := sha256.New()
	if _, err := io.Copy(h, file); err != nil {
		return nil, cli.Refused(err)
	}
	return h.Sum(nil), nil
}

// recallAs queries the farm as the account that owns key, and adds the steps that this account may see to found.
func (f *recallFlags) recallAs(ctx context.Context, at *logins.Place, key string, in *gavelv1.RecallRequest, found *recallReport) error {
	farm, err := client.ConnectAt(ctx, at, key)
	if err != nil {
		return err
	}
	defer farm.Close()
	requests := []*gavelv1.RecallRequest{in}
	switch {
	case f.worker != "":
		in.Of, found.Of = &gavelv1.RecallRequest_WorkerName{WorkerName: f.worker}, f.worker
	case f.image != "":
		digests, err := imageDigests(ctx, farm, f.image)
		if err != nil {
			return err
		}
		requests, found.Of = nil, "image "+strings.Join(digests, " or ")
		for _, digest := range digests {
			requests = append(requests, &gavelv1.RecallRequest{Of: &gavelv1.RecallRequest_Image{Image: digest}})
		}
		if len(digests) > ociimage.MaxEarlier {
			found.Lacks = append(found.Lacks, fmt.Sprintf("The farm keeps only the last %d digests of a name", ociimage.MaxEarlier))
		}
	default:
		found.Of = cmp.Or(f.purl, fmt.Sprintf("sha256:%x", in.GetFile()))
	}
	for _, in := range requests {
		answer, err := farm.Recall(ctx, in)
		if err != nil {
			return cli.Refused(refusal.Plain(err))
		}
		found.add(answer)
	}
	return nil
}

// imageDigests returns an image's config digest. For an image's name it also returns the digests that the name had
// before. It accepts a full digest even if the farm has deleted that image.
func imageDigests(ctx context.Context, farm *client.Farm, ref string) ([]string, error) {
	image, err := farm.FindImage(ctx, ref)
	var refused *refusal.Error
	if sum, whole := hexSum(ref); whole && errors.As(err, &refused) {
		return []string{fmt.Sprintf("sha256:%x", sum)}, nil
	}
	return append([]string{image.GetDigest()}, image.GetEarlier()...), err
}
