package bazel

import (
	"context"
	"crypto/sha256"
	"fmt"
	"io"
	"net/url"
	"os"

	rapb "github.com/bazelbuild/remote-apis/build/bazel/remote/asset/v1"
	"github.com/spf13/cobra"
	"google.golang.org/grpc"

	"gavel/cas"
	casclient "gavel/cas/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/internal/farmdir"
)

// PushCommand returns the command gavel push.
func PushCommand() *cobra.Command {
	var instance string
	c := connect.Command(&cobra.Command{
		Use:   "push FILE URL",
		Short: "store a file that builds would download from a URL",
		Long: `Stores a file in the farm under a URL, and prints its SHA-256. Clients of the
Remote Asset API then get it from the farm, by that checksum or by the URL. The
farm itself downloads nothing.

  gavel push zlib-1.3.tar.gz https://example.org/zlib-1.3.tar.gz
  bazel build --experimental_remote_downloader=grpc://ADDRESS //...

Your account and your team get the file. Without --key, so does your Bazel on the
machine of your private farm. The file stays as long as other unused blobs do. A
later push under the same URL replaces it.`,
		Args: cli.Wants("FILE", "URL"),
	}, connect.Requester, connect.NoJSON, func(ctx context.Context, call *connect.Call) error {
		if u, err := url.Parse(call.Args[1]); err != nil || u.Scheme == "" {
			return cli.Usage("%q is not a URL. Give the file first: gavel push FILE https://…", call.Args[1])
		}
		d, err := pushAs(ctx, call, call.Args[0], &rapb.PushBlobRequest{InstanceName: instance, Uris: call.Args[1:]})
		if err == nil {
			call.Term.Print("%s", d.Hash)
		}
		return err
	})
	c.Flags().StringVar(&instance, "instance", "", "the instance `NAME` of clients that ask by URL alone (Bazel's --remote_instance_name)")
	return c
}

// pushAs pushes a file as the account of the call's key. If no key was given and this is a private farm's machine, it
// also pushes the file as the account "local", which Bazel uses there.
func pushAs(ctx context.Context, call *connect.Call, path string, q *rapb.PushBlobRequest) (d cas.Digest, _ error) {
	farm, err := call.Connect(ctx)
	if err != nil {
		return d, err
	}
	if d, err = push(ctx, farm.CASConn(), path, q); err != nil || call.Key != "" || farm.Dir == "" {
		return d, err
	}
	local := farm.Dir.Key(farmdir.KeyLocal)
	if _, err := os.ReadFile(local); err != nil { // the farm is not private, or is another user's
		return d, nil
	}
	call.Key = local
	return pushAs(ctx, call, path, q)
}

// push uploads a file, and then sends the Remote Asset request q with the file's digest.
func push(ctx context.Context, farm grpc.ClientConnInterface, path string, q *rapb.PushBlobRequest) (d cas.Digest, _ error) {
	file, err := os.Open(path)
	if err != nil {
		return d, cli.Refused(err)
	}
	defer file.Close()
	sum := sha256.New()
	size, err := io.Copy(sum, file)
	if err == nil {
		_, err = file.Seek(0, io.SeekStart)
	}
	if err != nil {
		return d, cli.Refused(fmt.Errorf("%w. Give a regular file", err))
	}
	d = cas.OfSum([sha256.Size]byte(sum.Sum(nil)), size)
	blobs, err := casclient.New([]grpc.ClientConnInterface{farm}, casclient.Options{})
	if err == nil {
		err = blobs.Put(ctx, d, file)
	}
	q.BlobDigest = d.Proto()
	if err == nil {
		_, err = rapb.NewPushClient(farm).PushBlob(ctx, q)
	}
	if err == nil {
		return d, nil
	}
	return d, cli.NotDone("pushing "+path, err)
}
