package downloadcache

import (
	"bytes"
	"context"
	"crypto"
	_ "crypto/sha1" // Please has checksums by SHA-1
	_ "crypto/sha256"
	_ "crypto/sha512"
	"encoding/base64"
	"fmt"
	"hash"
	"io"
	"maps"
	"slices"
	"strings"

	rapb "github.com/bazelbuild/remote-apis/build/bazel/remote/asset/v1"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// maxURIs and maxChecksums limit the URIs and checksums in a request. Each costs a look-up in the store, and a file
// usually has only a few mirrors.
const maxURIs, maxChecksums = 100, 32

// These are the qualifiers that this server interprets. Any other qualifier becomes part of the asset's name.
const checksumQualifier, typeQualifier = "checksum.sri", "resource_type"

// aboutDownload reports whether a qualifier says how Bazel would download a file, and not which one. Such a qualifier
// differs between clients and may have a password, so it is dropped.
func aboutDownload(name string) bool {
	return name == "bazel.canonical_id" || name == "bazel.auth_headers" || strings.HasPrefix(name, "http_header:") || strings.HasPrefix(name, "http_header_url:")
}

// request has the methods that all fetch and push requests share.
type request interface {
	GetInstanceName() string
	GetUris() []string
	GetQualifiers() []*rapb.Qualifier
	GetDigestFunction() repb.DigestFunction_Value
}

// subject is the asset that a request is about.
type subject struct {
	instance   string
	directory  bool
	uris       []string
	qualifiers map[string]string // those that are a part of its name
	checksums  []checksum        // of a blob; one of them must match
}

func invalid(format string, args ...any) error {
	return status.Errorf(codes.InvalidArgument, format, args...)
}

// subjectOf parses a request. For a blob, the checksum is later checked against the content. For a directory, the
// checksum is that of an archive, so it only becomes part of the name.
func subjectOf(q request, directory bool) (s subject, err error) {
	s = subject{instance: q.GetInstanceName(), directory: directory, uris: q.GetUris(), qualifiers: map[string]string{}}
	if len(s.uris) == 0 || len(s.uris) > maxURIs || slices.Contains(s.uris, "") {
		return s, invalid("a request needs 1 to %d URIs, and none may be empty; this request has %d", maxURIs, len(s.uris))
	}
	_, fetchesBlob := q.(*rapb.FetchBlobRequest)
	switch f := q.GetDigestFunction(); {
	case f == repb.DigestFunction_UNKNOWN, f == repb.DigestFunction_SHA256, f == repb.DigestFunction_BLAKE3 && fetchesBlob:
	default:
		return s, invalid("digest function %v is not supported for this call: use SHA256", f)
	}
	for _, one := range q.GetQualifiers() {
		if _, twice := s.qualifiers[one.GetName()]; twice {
			return s, invalid("the qualifier %.100q is given twice", one.GetName())
		}
		if !aboutDownload(one.GetName()) {
			s.qualifiers[one.GetName()] = one.GetValue()
		}
	}
	if sri, ok := s.qualifiers[checksumQualifier]; ok && !directory {
		delete(s.qualifiers, checksumQualifier)
		s.checksums, err = parseChecksums(sri)
	}
	return s, err
}

// name returns the name under which one of the subject's URIs is recorded.
func (s subject) name(uri string) build.ID {
	tag := "blob by URI"
	if s.directory {
		tag = "directory by URI"
	}
	h := wire.NewHasher(tag).Text(s.instance).Text(uri)
	for _, name := range slices.Sorted(maps.Keys(s.qualifiers)) {
		h.Text(name).Text(s.qualifiers[name])
	}
	return h.Sum()
}

// nameOfSum returns the additional name, derived from its checksum, under which a pushed blob is recorded. This name is
// the same in all REAPI instances, because they share their blobs.
func nameOfSum(sum [32]byte) build.ID { return wire.NewHasher("blob by SHA-256").Fixed(sum).Sum() }

// sums returns the request's SHA-256 checksums, by which the asset can be found in the store without a name. It returns
// none if the request has a qualifier other than checksums and the resource type, because a matching checksum does not
// show that such a qualifier is met.
func (s subject) sums() (sums [][32]byte) {
	for name := range s.qualifiers {
		if name != typeQualifier {
			return nil
		}
	}
	for _, c := range s.checksums {
		if c.function == crypto.SHA256 {
			sums = append(sums, [32]byte(c.sum))
		}
	}
	return sums
}

// checksum is one item of a Subresource Integrity value.
type checksum struct {
	function crypto.Hash
	sum      []byte
}

var functions = map[string]crypto.Hash{"sha1": crypto.SHA1, "sha256": crypto.SHA256, "sha384": crypto.SHA384, "sha512": crypto.SHA512}

// parseChecksums parses a Subresource Integrity value. It skips items with an unknown hash function, and fails if no
// item remains.
func parseChecksums(sri string) (all []checksum, err error) {
	for item := range strings.FieldsSeq(sri) {
		name, text, _ := strings.Cut(item, "-")
		function, known := functions[name]
		if !known {
			continue
		}
		text, _, _ = strings.Cut(text, "?") // options
		sum, err := base64.RawStdEncoding.DecodeString(strings.TrimRight(text, "="))
		if err != nil || len(sum) != function.Size() {
			return nil, invalid("%s: %.200q is not %d bytes in base64", checksumQualifier, item, function.Size())
		}
		if all = append(all, checksum{function, sum}); len(all) > maxChecksums {
			return nil, invalid("%s has more than %d checksums", checksumQualifier, maxChecksums)
		}
	}
	if len(all) == 0 {
		return nil, invalid("%s %.200q has no sha256, sha384, sha512 or sha1 checksum", checksumQualifier, sri)
	}
	return all, nil
}

// matches reports whether a blob has one of the subject's checksums, if there are any. It reads the blob only for
// other functions than SHA-256.
func (s subject) matches(ctx context.Context, from cas.Opener, d cas.Digest) (bool, error) {
	own, hashes := d.Sum(), map[crypto.Hash]hash.Hash{}
	var all []io.Writer
	for _, c := range s.checksums {
		switch {
		case c.function == crypto.SHA256 && bytes.Equal(c.sum, own[:]):
			return true, nil
		case c.function != crypto.SHA256 && hashes[c.function] == nil:
			hashes[c.function] = c.function.New()
			all = append(all, hashes[c.function])
		}
	}
	if len(all) == 0 {
		return len(s.checksums) == 0, nil
	}
	r, err := from.Open(ctx, d)
	if err != nil {
		return false, err
	}
	defer r.Close()
	if _, err := io.Copy(io.MultiWriter(all...), r); err != nil {
		return false, fmt.Errorf("reading blob %s for its checksum: %w", d, err)
	}
	return slices.ContainsFunc(s.checksums, func(c checksum) bool {
		return hashes[c.function] != nil && bytes.Equal(hashes[c.function].Sum(nil), c.sum)
	}), nil
}
