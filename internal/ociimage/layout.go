package ociimage

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"os"
	"path/filepath"

	"github.com/opencontainers/go-digest"
	specs "github.com/opencontainers/image-spec/specs-go"
	imagespec "github.com/opencontainers/image-spec/specs-go/v1"

	"gavel/internal/base/durable"
	"gavel/sandbox"
)

// WriteLayout writes images to dir as an OCI layout, and makes dir if necessary. Layers
// stay uncompressed, so that their files are named by the same digests as in the config.
// Other files in dir stay, and blobs that exist are not written again. The same images
// always give the same bytes.
func WriteLayout(ctx context.Context, dir string, images ...sandbox.Image) error {
	index := imagespec.Index{Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: imagespec.MediaTypeImageIndex}
	for _, img := range images {
		manifest, err := writeImage(ctx, dir, img)
		if err != nil {
			return fmt.Errorf("writing image %s to %s: %w", img.Root(), dir, err)
		}
		index.Manifests = append(index.Manifests, imagespec.Descriptor{MediaType: imagespec.MediaTypeImageManifest, Digest: digest.FromBytes(manifest), Size: int64(len(manifest))})
	}
	write := func(name string, value any) error {
		content, err := json.Marshal(value)
		if err == nil {
			err = wholeFile.Write(filepath.Join(dir, name), content)
		}
		return err
	}
	if err := write(imagespec.ImageLayoutFile, imagespec.ImageLayout{Version: imagespec.ImageLayoutVersion}); err != nil {
		return err
	}
	return write(imagespec.ImageIndexFile, index) // last, so that it never names an image that is incomplete
}

// writeImage writes the blobs of an image, and returns its manifest.
func writeImage(ctx context.Context, dir string, img sandbox.Image) ([]byte, error) {
	if err := os.MkdirAll(filepath.Join(dir, "blobs", "sha256"), 0o777); err != nil {
		return nil, err
	}
	m := imagespec.Manifest{
		Versioned: specs.Versioned{SchemaVersion: 2}, MediaType: imagespec.MediaTypeImageManifest,
		Config: imagespec.Descriptor{MediaType: imagespec.MediaTypeImageConfig, Digest: digest.FromBytes(img.Config), Size: int64(len(img.Config))},
		Layers: []imagespec.Descriptor{},
	}
	for n, l := range img.Layers {
		m.Layers = append(m.Layers, imagespec.Descriptor{MediaType: imagespec.MediaTypeImageLayer, Digest: l.DiffID, Size: l.Size})
		if err := writeLayer(ctx, dir, img, n); err != nil {
			return nil, err
		}
	}
	manifest, err := json.Marshal(m)
	for _, content := range [][]byte{img.Config, manifest} {
		if err == nil {
			err = wholeFile.Write(filepath.Join(dir, blobFile(digest.FromBytes(content))), content)
		}
	}
	return manifest, err
}

func BlobName(d digest.Digest) (string, error) {
	if err := d.Validate(); err != nil || d.Algorithm() != digest.SHA256 {
		return "", Refuse("it refers to a part as %q, which is not a SHA-256 digest", d)
	}
	return "blobs/sha256/" + d.Encoded(), nil
}

func blobFile(d digest.Digest) string { return filepath.Join("blobs", "sha256", d.Encoded()) }

// writeLayer writes layer n, unless a file of its size exists. Readers check its digest
// anyway.
func writeLayer(ctx context.Context, dir string, img sandbox.Image, n int) error {
	if _, err := BlobName(img.Layers[n].DiffID); err != nil {
		return err
	}
	path := filepath.Join(dir, blobFile(img.Layers[n].DiffID))
	if info, err := os.Stat(path); err == nil && info.Size() == img.Layers[n].Size {
		return nil
	}
	return wholeFile.Stream(path, func(w io.Writer) error {
		r, err := img.Read(ctx, n)
		if err != nil {
			return err
		}
		defer r.Close()
		_, err = io.Copy(w, r)
		return err
	})
}

// wholeFile writes files atomically, so that no reader sees an incomplete file.
var wholeFile = durable.File{Temp: ".incoming-*", Mode: durable.Ordinary, Sync: durable.SyncNothing}
