package downloadcache

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net/url"
	"slices"
	"time"

	rapb "github.com/bazelbuild/remote-apis/build/bazel/remote/asset/v1"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/types/known/timestamppb"

	"gavel/cas"
	"gavel/raftfsm/build"
)

// fetchRequest has the methods that FetchBlobRequest and FetchDirectoryRequest share.
type fetchRequest interface {
	request
	GetOldestContentAccepted() *timestamppb.Timestamp
}

// foundAsset is an asset that a caller can read.
type foundAsset struct {
	content cas.Digest
	uri     string
	reader  build.ID
}

// FetchBlob implements rapb.FetchServer. It reports a miss as the call's gRPC status, because Please and Bazel 4 ignore
// the status field in the response.
func (s *Server) FetchBlob(ctx context.Context, q *rapb.FetchBlobRequest) (*rapb.FetchBlobResponse, error) {
	f, err := s.fetch(ctx, q, false)
	if err != nil {
		return nil, s.publicError(ctx, err)
	}
	out := &rapb.FetchBlobResponse{Uri: f.uri, BlobDigest: f.content.Proto(), DigestFunction: repb.DigestFunction_SHA256}
	if q.DigestFunction == repb.DigestFunction_BLAKE3 {
		renamed, err := s.config.Blake3.View(s.config.Blobs.View(f.reader)).Result(ctx, &repb.ActionResult{StdoutDigest: out.BlobDigest})
		if err != nil {
			return nil, s.publicError(ctx, err)
		}
		out.BlobDigest, out.DigestFunction = renamed.StdoutDigest, q.DigestFunction
	}
	return out, nil
}

// FetchDirectory implements rapb.FetchServer. It unpacks no archives.
func (s *Server) FetchDirectory(ctx context.Context, q *rapb.FetchDirectoryRequest) (*rapb.FetchDirectoryResponse, error) {
	f, err := s.fetch(ctx, q, true)
	if err != nil {
		return nil, s.publicError(ctx, err)
	}
	return &rapb.FetchDirectoryResponse{Uri: f.uri, RootDirectoryDigest: f.content.Proto(), DigestFunction: repb.DigestFunction_SHA256}, nil
}

// candidate is the record of a pushed asset that may answer a fetch request.
type candidate struct {
	*record
	uri string
}

// fetch finds the asset that a request asks for. It searches the pushed assets first, because they come with the blobs
// that they reference. It then searches the caller's own blobs by checksum.
func (s *Server) fetch(ctx context.Context, q fetchRequest, directory bool) (foundAsset, error) {
	who, err := s.caller(ctx)
	if err != nil {
		return foundAsset{}, err
	}
	about, err := subjectOf(q, directory)
	if err != nil {
		return foundAsset{}, err
	}
	candidates, err := s.candidates(ctx, who, about)
	if err != nil {
		return foundAsset{}, err
	}
	why := "Nobody has pushed it"
	for _, c := range candidates {
		if oldest := q.GetOldestContentAccepted(); oldest != nil && c.pushedMicros < oldest.AsTime().UnixMicro() {
			why = "What was pushed is older than the request accepts (Bazel accepts nothing without a checksum)"
			continue
		}
		switch ok, err := s.grantAccess(ctx, who, about, c.record); {
		case ok:
			return foundAsset{c.content, c.uri, who.reader}, nil
		case errors.Is(err, cas.ErrNotFound):
			why = "What was pushed has left the store"
		case err != nil:
			return foundAsset{}, err
		default:
			why = "What was pushed has another checksum"
		}
	}
	for _, sum := range about.sums() {
		if d, ok, err := s.findByChecksum(ctx, who.reader, sum); ok || err != nil {
			return foundAsset{d, about.uris[0], who.reader}, err
		}
	}
	return foundAsset{}, notFoundError(about, why)
}

// candidates returns the unexpired records for an asset that the caller or a teammate has pushed, the newest first.
func (s *Server) candidates(ctx context.Context, who caller, about subject) (all []candidate, _ error) {
	var names []build.ID
	uris := slices.Clone(about.uris)
	for _, uri := range about.uris {
		names = append(names, about.name(uri))
	}
	for _, sum := range about.sums() {
		names, uris = append(names, nameOfSum(sum)), append(uris, uris[0])
	}
	records, err := s.config.Records.get(ctx, keysOf(who.namespaces(false), names))
	now := time.Now().UnixMicro()
	for i, r := range records {
		if r == nil || r.expiresMicros != 0 && r.expiresMicros <= now {
			continue
		}
		// The users of one account stay apart, and another account may have left the team.
		if r.pusher == who.reader || r.account != who.account && who.SharesUploads(s.config.Teammate(r.account, r.rule)) {
			all = append(all, candidate{r, uris[i%len(names)]})
		}
	}
	slices.SortStableFunc(all, func(a, b candidate) int { return cmp.Compare(b.pushedMicros, a.pushedMicros) })
	return slices.CompactFunc(all, func(a, b candidate) bool { return a.pushedMicros == b.pushedMicros && a.content == b.content }), err
}

// grantAccess grants the caller read access to a record's blobs. It does so only if the content matches the requested
// checksums, and the record's pusher can still read the blobs.
func (s *Server) grantAccess(ctx context.Context, who caller, about subject, r *record) (ok bool, _ error) {
	view := s.config.Blobs.View(r.pusher)
	all, err := reachableBlobs(ctx, view, r, about.directory)
	if err == nil {
		ok, err = about.matches(ctx, view, r.content)
	}
	if ok && r.pusher != who.reader {
		err = s.config.Blobs.Share(ctx, who.reader, all)
	}
	return ok && err == nil, err
}

// findByChecksum returns the digest of the blob with a SHA-256 checksum, if the reader can read that blob.
func (s *Server) findByChecksum(ctx context.Context, reader build.ID, sum [32]byte) (d cas.Digest, ok bool, err error) {
	if d = cas.OfSum(sum, 0); d == cas.Empty {
		return d, true, nil
	}
	if d.Size, ok, err = s.config.SizeOf(reader, d.Hash); !ok || err != nil {
		return d, false, err
	}
	missing, err := s.config.Blobs.View(reader).Missing(ctx, []cas.Digest{d})
	return d, err == nil && len(missing) == 0, err
}

// notFoundError returns the NotFound error for an asset. The error gives the reason, and says how to push the asset.
func notFoundError(about subject, why string) error {
	uri := about.uris[0]
	if u, err := url.Parse(uri); err == nil {
		uri = u.Redacted()
	}
	next := "Push it with PushDirectory"
	if !about.directory {
		next = "Download it, and run: gavel push FILE URL"
		if about.instance != "" {
			next += fmt.Sprintf(" --instance %q", about.instance)
		}
	}
	return status.Errorf(codes.NotFound, "the farm does not have %.500s, and it fetches nothing from the network. %s. %s", uri, why, next)
}
