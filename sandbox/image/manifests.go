package image

import (
	"context"

	"github.com/opencontainers/go-digest"
	imagespec "github.com/opencontainers/image-spec/specs-go/v1"

	"gavel/internal/ociimage"
)

// maxNotedBytes bounds the manifests and indexes of a source that are kept while it is read.
const maxNotedBytes = 32 << 20

// recordingBlobs wraps blobs, and records in the reader each manifest and index that is fetched.
type recordingBlobs struct {
	blobs
	reader *reader
}

func (n recordingBlobs) manifest(ctx context.Context, d imagespec.Descriptor) ([]byte, error) {
	raw, err := n.blobs.manifest(ctx, d)
	if err == nil {
		n.reader.note(raw)
	}
	return raw, err
}

func (r *reader) note(document []byte) {
	if len(document) <= ociimage.MaxManifestBytes && r.notedBytes+len(document) <= maxNotedBytes {
		r.noted, r.notedBytes = append(r.noted, document), r.notedBytes+len(document)
	}
}

// manifests returns the recorded manifests and indexes whose digests identify the image that was read.
func (r *reader) manifests() [][]byte {
	all := ociimage.Naming(digest.FromBytes(r.source.Image.Config), r.arch(), r.noted)
	return all[max(0, len(all)-ociimage.MaxManifests):] // manifests are read after their indexes
}

// noteLayout records the manifests in an archive of docker save, which is also an OCI layout since Docker 25. Errors
// are ignored, because the image does not depend on these manifests. It then only lacks their digests.
func (r *reader) noteLayout(ctx context.Context, m members) {
	l := &layout{m}
	if picked, err := r.pickIn(ctx, l, ""); err == nil {
		_, _ = fetchManifest(ctx, recordingBlobs{l, r}, picked)
	}
}
