package reapi

import (
	"bytes"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"

	rapb "github.com/bazelbuild/remote-apis/build/bazel/remote/asset/v1"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"gavel/api/client"
	"gavel/internal/testkit/farmtest"
)

const (
	store               = "ContentAddressableStorage"
	plainly, inZstd     = "uploads/u/blobs/", "uploads/u/compressed-blobs/zstd/"
	infers              = "infers SHA-256"
	identity, zstandard = repb.Compressor_IDENTITY, repb.Compressor_ZSTD
)

func (c *caller) readBatch(ds []*repb.Digest, accepts ...repb.Compressor_Value) []*repb.BatchReadBlobsResponse_Response {
	return must(c.blobs.BatchReadBlobs(c.Context(), &repb.BatchReadBlobsRequest{Digests: ds, AcceptableCompressors: accepts}))(c).Responses
}

// Checks that more than one demand has. No request of this package names SHA-256.
func streamsPlainly(c *caller) {
	b := fresh()
	n, err := c.write(plainly+nameOf(digest(b)), b)
	c.want(n == int64(len(b)) && bytes.Equal(c.get(digest(b)), b), n, err)
}

func batchesPlainly(c *caller) {
	b := fresh()
	got := c.readBatch([]*repb.Digest{c.put(b)})[0]
	c.want(got.Compressor == identity && bytes.Equal(got.Data, b), got)
}

func takesAResult(c *caller) {
	action, r := c.upload(caseAction{sh: "echo 1 >o", out: []string{"o"}}).ActionDigest, &repb.ActionResult{OutputFiles: []*repb.OutputFile{{Path: "o", Digest: c.put([]byte("1\n"))}}}
	c.wantCode(codes.OK, errorOf(c.results.UpdateActionResult(c.Context(), &repb.UpdateActionResultRequest{ActionDigest: action, ActionResult: r})))
	got, err := c.cached(action)
	c.want(c.file(got, "o") == "1" && c.offers.CacheCapabilities.ActionCacheUpdateCapabilities.UpdateEnabled, got, err)
}

// ownOutput builds an output that no other case has.
func (c *caller) ownOutput() (action, output *repb.Digest) {
	r := c.run(caseAction{sh: "seq 20000 >o; echo " + c.salt + " >>o", out: []string{"o"}})
	return r.action, c.made(r).OutputFiles[0].Digest
}

var storage = []demand{
	met(store, "infers SHA-256 in the name of a resource", streamsPlainly),
	met(store, "verifies a compressed upload", func(c *caller) {
		d := digest(fresh())
		_, _ = c.write(inZstd+nameOf(d), packed(fresh()))
		c.want(!c.has(d), "it is stored")
	}),
	met(store, "refuses a compressed upload with other content", func(c *caller) {
		c.wantCode(codes.InvalidArgument, errorOf(c.write(inZstd+nameOf(digest(fresh())), packed(fresh()))))
	}),
	met(store, "refuses a limit on a compressed read", func(c *caller) {
		c.wantCode(codes.InvalidArgument, errorOf(c.read(&bspb.ReadRequest{ResourceName: "compressed-blobs/zstd/" + nameOf(c.put(fresh())), ReadLimit: 1})))
	}),
	met(store, "gives a blob in every form", func(c *caller) {
		b := fresh()
		must(c.write(inZstd+nameOf(digest(b)), packed(b)))(c)
		got := must(c.read(&bspb.ReadRequest{ResourceName: "compressed-blobs/zstd/" + nameOf(digest(b)), ReadOffset: 7}))(c)
		c.want(bytes.Equal(c.unpacked(got), b[7:]) && bytes.Equal(c.get(digest(b)), b), got)
	}),
	met(store, "keeps a new blob for the action that follows", func(c *caller) {
		root := &repb.Directory{Files: []*repb.FileNode{{Name: "in", Digest: c.put([]byte(c.salt))}}}
		r := c.made(c.run(caseAction{sh: "cp in o", out: []string{"o"}, root: root}))
		c.want(c.file(r, "o") == c.salt, r)
	}),
	met(store, "always has the empty blob", func(c *caller) {
		got := c.readBatch([]*repb.Digest{digest(nil)})[0]
		c.want(c.has(digest(nil)) && len(c.get(digest(nil))) == 0 && got.Status.GetCode() == 0, got)
	}),
	met(store+".FindMissingBlobs", "prolongs the blobs that it finds", func(c *caller) {
		d := c.put(bytes.Repeat(fresh(), 200))
		c.prolongs(d.Hash, func() { c.has(d) })
	}),
	met("ActionCache", "keeps the results that are used", keepsUsedResults),
	met("ActionCache.GetActionResult", "gives no result whose blobs are gone", func(c *caller) {
		action, output := c.ownOutput()
		must(c.cached(action))(c)
		must(0, os.Remove(c.farm.BlobFiles("blobs", output.Hash)[0]))(c)
		c.wantCode(codes.NotFound, errorOf(c.cached(action)))
	}),
	met("ActionCache.GetActionResult", "prolongs the blobs of a result", func(c *caller) {
		action, output := c.ownOutput()
		c.prolongs(output.Hash, func() { must(c.cached(action))(c) })
	}),
	met("Digest", "refuses a right hash with a wrong size", func(c *caller) {
		b := fresh()
		d := &repb.Digest{Hash: c.put(b).Hash, SizeBytes: int64(len(b)) - 1}
		c.want(!c.has(d), "it is found")
		c.wantCode(codes.NotFound, errorOf(c.read(&bspb.ReadRequest{ResourceName: "blobs/" + nameOf(d)})))
		c.wantCode(codes.InvalidArgument, errorOf(c.write(plainly+nameOf(d), b)))
	}),
	met("GetActionResultRequest.digest_function", infers, func(c *caller) { c.wantCode(codes.OK, errorOf(c.cached(c.once(usual).action))) }),
	met("UpdateActionResultRequest.digest_function", infers, takesAResult),
	met("FindMissingBlobsRequest.digest_function", infers, func(c *caller) { c.want(c.has(c.put(fresh())) && !c.has(digest(fresh()))) }),
	met("BatchUpdateBlobsRequest.digest_function", infers, batchesPlainly),
	met("BatchReadBlobsRequest.digest_function", infers, batchesPlainly),
	met("GetTreeRequest.digest_function", infers, func(c *caller) {
		below := c.put(encoded(&repb.Directory{Symlinks: []*repb.SymlinkNode{{Name: "l", Target: c.salt}}}))
		root := c.put(encoded(&repb.Directory{Directories: []*repb.DirectoryNode{{Name: "a", Digest: below}, {Name: "gone", Digest: digest(fresh())}}}))
		pages := must(drain(c.blobs.GetTree(c.Context(), &repb.GetTreeRequest{RootDigest: root, PageSize: 1})))(c)
		rest := must(drain(c.blobs.GetTree(c.Context(), &repb.GetTreeRequest{RootDigest: root, PageToken: pages[0].NextPageToken})))(c)
		c.want(len(pages) == 2 && len(rest) == 1 && proto.Equal(rest[0], pages[1]), pages, rest)
	}),
	met("BatchReadBlobsResponse.Response.compressor", "is one that the client accepts", func(c *caller) {
		b := fresh()
		ds := []*repb.Digest{c.put(b)}
		other, ours := c.readBatch(ds, repb.Compressor_BROTLI)[0], c.readBatch(ds, zstandard)[0]
		c.want(other.Compressor == identity && ours.Compressor == zstandard && bytes.Equal(c.unpacked(ours.Data), b), other, ours)
	}),
	met("Compressor.Value.IDENTITY", "is taken in batches", batchesPlainly),
	met("CacheCapabilities.supported_compressors", "streams need no compression", streamsPlainly),
	met("CacheCapabilities.max_cas_blob_size_bytes", "a larger blob is refused", func(c *caller) {
		d := &repb.Digest{Hash: digest(fresh()).Hash, SizeBytes: c.offers.CacheCapabilities.MaxCasBlobSizeBytes + 1}
		w := must(bspb.NewByteStreamClient(c.conn).Write(c.Context()))(c)
		must(0, w.Send(&bspb.WriteRequest{ResourceName: plainly + nameOf(d), Data: fresh()}))(c)
		c.wantCode(codes.InvalidArgument, errorOf(w.CloseAndRecv()))
	}),
}

var storageOthers = []demand{
	met(store, "offers no blobs in chunks", func(c *caller) {
		o := c.offers.CacheCapabilities
		c.want(!o.SplitBlobSupport && !o.SpliceBlobSupport && o.FastCdc_2020Params == nil && o.RepMaxCdcParams == nil, o)
		c.wantCode(codes.Unimplemented, errorOf(drain(c.blobs.GetChunkMapping(c.Context(), &repb.GetChunkMappingRequest{BlobDigest: c.put(fresh())}))))
	}),
	met(store, "ends the upload of a blob that it has", func(c *caller) {
		b := fresh()
		name := nameOf(c.put(b))
		plain, compressed := must(c.write(plainly+name, b[:2]))(c), must(c.write(inZstd+name, packed(b)[:2]))(c)
		c.want(plain == int64(len(b)) && compressed == -1, plain, compressed)
	}),
	unmet(store, "ends an upload when another has completed the blob", func(c *caller) {
		b, streams := fresh(), bspb.NewByteStreamClient(c.conn)
		name, w := plainly+nameOf(digest(b)), must(streams.Write(c.Context()))(c)
		must(0, w.Send(&bspb.WriteRequest{ResourceName: name, Data: b[:1]}))(c)
		farmtest.Eventually(c.T, func() bool {
			return must(streams.QueryWriteStatus(c.Context(), &bspb.QueryWriteStatusRequest{ResourceName: name}))(c).CommittedSize == 1
		}, "the upload begins")
		c.put(b)
		_ = w.Send(&bspb.WriteRequest{WriteOffset: 1, Data: b[1:2]}) // the answer has its error
		a := must(w.CloseAndRecv())(c)
		c.want(a.CommittedSize == int64(len(b)), a)
	}),
	met(store, "takes instance names with slashes, and none with a keyword", func(c *caller) {
		for _, instance := range []string{"projects/p/instances/i/", "stdout/"} {
			b := fresh()
			must(c.write(instance+plainly+nameOf(digest(b))+"/some/file", b))(c)
			got, err := c.read(&bspb.ReadRequest{ResourceName: instance + "blobs/" + nameOf(digest(b))})
			c.want(bytes.Equal(got, b), instance, err)
		}
		c.wantCode(codes.InvalidArgument, errorOf(c.blobs.FindMissingBlobs(c.Context(), &repb.FindMissingBlobsRequest{InstanceName: "a/blobs"})))
	}),
	met(store, "takes hundreds of calls at once", func(c *caller) {
		atOnce(400, func(i int) {
			b := fresh()
			if i%20 == 0 {
				b = bytes.Repeat(b, 2100) // above a MiB
			}
			_, err := c.write(inZstd+nameOf(digest(b)), packed(b))
			c.wantCode(codes.OK, err)
			c.wantCode(codes.OK, errorOf(c.read(&bspb.ReadRequest{ResourceName: "compressed-blobs/zstd/" + nameOf(digest(b))})))
			c.wantCode(codes.NotFound, errorOf(c.cached(digest(b))))
		})
	}),
	met("CacheCapabilities.max_batch_total_size_bytes", "holds for 25,000 blobs", func(c *caller) {
		var blobs [][]byte
		var ds []*repb.Digest
		for i := range 25_000 {
			b := make([]byte, c.offers.CacheCapabilities.MaxBatchTotalSizeBytes/25_000)
			b[0], b[1] = byte(i), byte(i>>8)
			blobs, ds = append(blobs, b), append(ds, digest(b))
		}
		c.put(blobs...)
		c.want(slices.EqualFunc(c.readBatch(ds), blobs, func(r *repb.BatchReadBlobsResponse_Response, b []byte) bool { return bytes.Equal(r.Data, b) }))
	}),
	met("CacheCapabilities.supported_batch_update_compressors", "are taken", func(c *caller) {
		b := fresh()
		a := must(c.blobs.BatchUpdateBlobs(c.Context(), &repb.BatchUpdateBlobsRequest{Requests: []*repb.BatchUpdateBlobsRequest_Request{{Digest: digest(b), Data: packed(b), Compressor: zstandard}}}))(c)
		c.want(c.has(digest(b)) && slices.Equal(c.offers.CacheCapabilities.SupportedBatchUpdateCompressors, []repb.Compressor_Value{zstandard}), a)
	}),
	met("Fetch.FetchBlob", "finds a blob by its checksum, and a file of gavel push by its URL", func(c *caller) {
		own, pushed, path, url := fresh(), fresh(), filepath.Join(c.TempDir(), "f"), "https://files.example/"+c.salt
		fetch := func(q ...*rapb.Qualifier) (*rapb.FetchBlobResponse, error) {
			return rapb.NewFetchClient(c.conn).FetchBlob(c.Context(), &rapb.FetchBlobRequest{Uris: []string{url}, Qualifiers: q})
		}
		sum := sha256.Sum256(own)
		checksum := &rapb.Qualifier{Name: "checksum.sri", Value: "sha256-" + base64.StdEncoding.EncodeToString(sum[:])}
		_, err := fetch(checksum)
		c.wantCode(codes.NotFound, err)
		c.want(strings.Contains(fmt.Sprint(err), "gavel push"), err)
		c.want(proto.Equal(c.put(own), must(fetch(checksum))(c).BlobDigest))
		must(0, os.WriteFile(path, pushed, 0o600))(c)
		code, _, said := farmtest.Call(c.Context(), "push", path, url, "--farm", c.farm.Dir)
		c.want(code == client.ExitDone && bytes.Equal(c.get(must(fetch())(c).BlobDigest), pushed), said)
	}),
	met("Fetch.FetchDirectory", "finds what was pushed", func(c *caller) {
		uris, root := []string{"urn:" + c.salt}, c.put(encoded(&repb.Directory{Files: []*repb.FileNode{{Name: "f", Digest: c.put(fresh())}}}))
		must(rapb.NewPushClient(c.conn).PushDirectory(c.Context(), &rapb.PushDirectoryRequest{Uris: uris, RootDirectoryDigest: root}))(c)
		a, err := rapb.NewFetchClient(c.conn).FetchDirectory(c.Context(), &rapb.FetchDirectoryRequest{Uris: uris})
		c.want(proto.Equal(a.GetRootDirectoryDigest(), root), a, err)
	}),
}
