package reapi

import (
	"bytes"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"maps"
	"path"
	"slices"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"github.com/klauspost/compress/zstd"
	"google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
)

// blobs are what a client has on its disk, by hash.
type blobs map[string][]byte

func (b blobs) add(content []byte) *repb.Digest {
	d := cas.Of(content).Proto()
	b[d.Hash] = content
	return d
}

func (b blobs) message(m proto.Message) *repb.Digest {
	raw, err := proto.Marshal(m)
	if err != nil {
		panic(err)
	}
	return b.add(raw)
}

// fileSet is an input tree, by path. A string is a file's content, and the file is a program if it begins with #!.
// A digest is a file that only the farm has. A link is a symbolic link, and nil is an empty directory.
type fileSet map[string]any

type link string

func (b blobs) tree(in fileSet) *repb.Digest {
	dir, below := &repb.Directory{}, map[string]fileSet{}
	for _, name := range slices.Sorted(maps.Keys(in)) {
		if first, rest, ok := strings.Cut(name, "/"); ok {
			if below[first] == nil {
				below[first] = fileSet{}
			}
			below[first][rest] = in[name]
			continue
		}
		switch v := in[name].(type) {
		case string:
			dir.Files = append(dir.Files, &repb.FileNode{Name: name, Digest: b.add([]byte(v)), IsExecutable: strings.HasPrefix(v, "#!")})
		case *repb.Digest:
			dir.Files = append(dir.Files, &repb.FileNode{Name: name, Digest: v})
		case link:
			dir.Symlinks = append(dir.Symlinks, &repb.SymlinkNode{Name: name, Target: string(v)})
		case nil:
			below[name] = fileSet{}
		}
	}
	for _, name := range slices.Sorted(maps.Keys(below)) {
		dir.Directories = append(dir.Directories, &repb.DirectoryNode{Name: name, Digest: b.tree(below[name])})
	}
	return b.message(dir)
}

// streamed says whether a blob travels by ByteStream.
func (u *user) streamed(d *repb.Digest) bool {
	return d.SizeBytes >= u.batchBytes || u.streamAbove > 0 && d.SizeBytes > u.streamAbove
}

// batches fills each batch as far as the farm advertises and the client's habits allow.
func (u *user) batches(digests []*repb.Digest) (all [][]*repb.Digest) {
	var room int64
	for _, d := range digests {
		size := d.SizeBytes + u.entryBytes
		if last := len(all) - 1; last < 0 || size > room || len(all[last]) == u.batchDigests {
			all, room = append(all, nil), u.batchBytes
		}
		all[len(all)-1] = append(all[len(all)-1], d)
		room -= size
	}
	return all
}

// missing asks which of some blobs the farm lacks.
func (u *user) missing(digests ...*repb.Digest) []*repb.Digest {
	u.t.Helper()
	return must(u.store.FindMissingBlobs(u.ctx, &repb.FindMissingBlobsRequest{InstanceName: u.instance, BlobDigests: digests}))(u.t).MissingBlobDigests
}

// upload sends the blobs that the farm lacks.
func (u *user) upload(b blobs) {
	u.t.Helper()
	var digests, small []*repb.Digest
	for hash, content := range b {
		digests = append(digests, &repb.Digest{Hash: hash, SizeBytes: int64(len(content))})
	}
	for _, d := range u.missing(digests...) {
		if u.streamed(d) {
			u.write(d, b[d.Hash])
		} else {
			small = append(small, d)
		}
	}
	for _, batch := range u.batches(small) {
		request := &repb.BatchUpdateBlobsRequest{InstanceName: u.instance}
		for _, d := range batch {
			request.Requests = append(request.Requests, &repb.BatchUpdateBlobsRequest_Request{Digest: d, Data: b[d.Hash]})
		}
		answers := must(u.store.BatchUpdateBlobs(u.ctx, request))(u.t).Responses
		if len(answers) != len(batch) {
			u.t.Fatalf("%d answers to a batch of %d", len(answers), len(batch))
		}
		for _, r := range answers {
			if r.Status.GetCode() != 0 {
				u.t.Fatalf("a batch of %d uploads: %v", len(batch), r)
			}
		}
	}
}

func (u *user) resource(d *repb.Digest) string {
	if u.zstd {
		return fmt.Sprintf("compressed-blobs/zstd/%s/%d", d.Hash, d.SizeBytes)
	}
	return fmt.Sprintf("blobs/%s/%d", d.Hash, d.SizeBytes)
}

var (
	packer, _   = zstd.NewWriter(nil) // without options neither fails
	unpacker, _ = zstd.NewReader(nil)
)

func (u *user) write(d *repb.Digest, content []byte) {
	u.t.Helper()
	if u.zstd {
		content = packer.EncodeAll(content, nil)
	}
	stream := must(u.streams.Write(u.ctx))(u.t)
	name, sent := path.Join(u.instance, "uploads", rand.Text(), u.resource(d)), 0
	for chunk := range slices.Chunk(content, 1<<20) {
		if stream.Send(&bytestream.WriteRequest{ResourceName: name, WriteOffset: int64(sent), Data: chunk, FinishWrite: sent+len(chunk) == len(content)}) != nil {
			break // CloseAndRecv says why
		}
		sent += len(chunk)
	}
	if n := must(stream.CloseAndRecv())(u.t).CommittedSize; n != int64(len(content)) && (n != -1 || !u.zstd) {
		u.t.Fatalf("%s: %d bytes were committed of %d", name, n, len(content))
	}
}

// read downloads one blob by ByteStream. No digest stands for no bytes.
func (u *user) read(d *repb.Digest) string {
	u.t.Helper()
	if d.GetSizeBytes() == 0 {
		return ""
	}
	stream := must(u.streams.Read(u.ctx, &bytestream.ReadRequest{ResourceName: path.Join(u.instance, u.resource(d))}))(u.t)
	var got bytes.Buffer
	for {
		chunk, err := stream.Recv()
		if errors.Is(err, io.EOF) {
			break
		}
		got.Write(must(chunk, err)(u.t).Data)
	}
	content := got.Bytes()
	if u.zstd {
		content = must(unpacker.DecodeAll(content, nil))(u.t)
	}
	if !proto.Equal(cas.Of(content).Proto(), d) {
		u.t.Fatalf("blob %v has other bytes", d)
	}
	return string(content)
}

// download fetches blobs, and returns them by hash.
func (u *user) download(digests []*repb.Digest) map[string]string {
	u.t.Helper()
	got := map[string]string{}
	var small []*repb.Digest
	for _, d := range digests {
		if _, ok := got[d.Hash]; ok || d.SizeBytes == 0 {
			continue
		}
		got[d.Hash] = ""
		if u.streamed(d) {
			got[d.Hash] = u.read(d)
		} else {
			small = append(small, d)
		}
	}
	for _, batch := range u.batches(small) {
		for _, r := range must(u.store.BatchReadBlobs(u.ctx, &repb.BatchReadBlobsRequest{InstanceName: u.instance, Digests: batch}))(u.t).Responses {
			if r.Status.GetCode() != 0 {
				u.t.Fatalf("a batch of %d downloads: %v", len(batch), r)
			}
			got[r.Digest.Hash] = string(r.Data)
		}
	}
	return got
}

// outputs downloads the files and links of a result, by path.
func (u *user) outputs(r *repb.ActionResult) fileSet {
	u.t.Helper()
	out, digests := fileSet{}, map[string]*repb.Digest{}
	for _, f := range r.OutputFiles {
		digests[f.Path] = f.Digest
	}
	for _, l := range r.OutputSymlinks {
		out[l.Path] = link(l.Target)
	}
	for _, d := range r.OutputDirectories {
		tree, children := &repb.Tree{}, map[string]*repb.Directory{}
		if err := proto.Unmarshal([]byte(u.read(d.TreeDigest)), tree); err != nil {
			u.t.Fatal(err)
		}
		for _, child := range tree.Children {
			children[blobs{}.message(child).Hash] = child
		}
		var walk func(at string, dir *repb.Directory)
		walk = func(at string, dir *repb.Directory) {
			if dir == nil {
				u.t.Fatalf("the tree of %q lacks %q", d.Path, at)
			}
			for _, f := range dir.Files {
				digests[path.Join(at, f.Name)] = f.Digest
			}
			for _, l := range dir.Symlinks {
				out[path.Join(at, l.Name)] = link(l.Target)
			}
			for _, sub := range dir.Directories {
				walk(path.Join(at, sub.Name), children[sub.Digest.Hash])
			}
		}
		walk(d.Path, tree.Root)
	}
	contents := u.download(slices.Collect(maps.Values(digests)))
	for name, d := range digests {
		out[name] = contents[d.Hash]
	}
	return out
}
