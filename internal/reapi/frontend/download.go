package frontend

import (
	"bytes"
	"io"

	bspb "google.golang.org/genproto/googleapis/bytestream"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/cas/compression"
)

// downloadChunkBytes limits one message of a download.
const downloadChunkBytes = 1 << 20

// download is a ByteStream read whose name is parsed.
type download struct {
	blob          cas.Resource
	zstd          bool
	offset, limit int64
	to            bspb.ByteStream_ReadServer
}

func newDownload(q *bspb.ReadRequest, to bspb.ByteStream_ReadServer) (download, error) {
	name, zstd := cas.PlainName(q.ResourceName)
	blob, err := cas.ParseReadName(name)
	return download{blob: blob, zstd: zstd, offset: q.ReadOffset, limit: q.ReadLimit, to: to}, err
}

// send answers with the requested part of plain, which is the whole blob.
func (d download) send(plain []byte) error {
	if d.offset < 0 || d.offset > d.blob.Digest.Size {
		return status.Errorf(codes.OutOfRange, "the offset %d lies outside blob %s", d.offset, d.blob.Digest)
	}
	if d.limit < 0 || d.zstd && d.limit != 0 {
		return status.Errorf(codes.InvalidArgument, "the read limit is %d, want 0 or more (exactly 0 in a compressed read)", d.limit)
	}
	plain = plain[d.offset:]
	if d.limit > 0 {
		plain = plain[:min(d.limit, int64(len(plain)))]
	}
	var from io.Reader = bytes.NewReader(plain)
	if d.zstd {
		from = compression.Pack(from)
	}
	for {
		chunk, err := io.ReadAll(io.LimitReader(from, downloadChunkBytes))
		if err == nil && len(chunk) > 0 {
			err = d.to.Send(&bspb.ReadResponse{Data: chunk})
		}
		if err != nil || len(chunk) < downloadChunkBytes {
			return err
		}
	}
}
