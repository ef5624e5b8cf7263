package rootfs

import (
	"archive/tar"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"runtime"
	"strings"

	"gavel/sandbox"
)

// DockerTag returns the tag that an image gets in an engine. Without a tag, `docker image
// prune` would remove the image.
func DockerTag(root string) string { return "gavel:" + strings.TrimPrefix(root, "sha256:") }

// WriteDockerArchive writes img to w as an archive for `docker load`. The config is copied unchanged, so the engine
// gives the image the id img.Root(). The image's tag is DockerTag of that id. Layers are verified while they are
// copied, and are never kept in memory. After a failure the archive lacks its manifest, which comes last, so no engine
// loads it.
func WriteDockerArchive(ctx context.Context, w io.Writer, img sandbox.Image) error {
	return WriteDockerArchiveAs(ctx, w, img, DockerTag(img.Root()))
}

// WriteDockerArchiveAs is like WriteDockerArchive, but gives the image the specified tag.
func WriteDockerArchiveAs(ctx context.Context, w io.Writer, img sandbox.Image, tag string) error {
	if err := img.Validate(runtime.GOARCH); err != nil {
		return err
	}
	tw := tar.NewWriter(w)
	err := writeDockerArchive(ctx, tw, img, tag)
	if err == nil {
		err = tw.Close()
	}
	if err != nil {
		return fmt.Errorf("writing image %s as a Docker archive: %w", img.Root(), err)
	}
	return nil
}

func writeDockerArchive(ctx context.Context, tw *tar.Writer, img sandbox.Image, tag string) error {
	config := strings.TrimPrefix(img.Root(), "sha256:") + ".json"
	if err := writeMember(tw, config, img.Config); err != nil {
		return err
	}
	layers := []string{}
	written := map[string]bool{}
	for n, l := range img.Layers {
		name := l.DiffID.Encoded() + ".tar"
		layers = append(layers, name)
		if written[name] {
			continue
		}
		written[name] = true
		if err := writeLayer(ctx, tw, name, img, n); err != nil {
			return err
		}
	}
	manifest, err := json.Marshal([]dockerManifest{{config, []string{tag}, layers}})
	if err != nil {
		return err
	}
	return writeMember(tw, "manifest.json", manifest)
}

// dockerManifest is one element of manifest.json.
type dockerManifest struct {
	Config   string
	RepoTags []string
	Layers   []string
}

func writeMember(tw *tar.Writer, name string, content []byte) error {
	if err := tw.WriteHeader(memberHeader(name, int64(len(content)))); err != nil {
		return err
	}
	_, err := tw.Write(content)
	return err
}

func memberHeader(name string, size int64) *tar.Header {
	return &tar.Header{Typeflag: tar.TypeReg, Name: name, Mode: 0o644, Size: size}
}

// writeLayer copies layer n. Its digest is checked at the end.
func writeLayer(ctx context.Context, tw *tar.Writer, name string, img sandbox.Image, n int) error {
	r, err := img.Read(ctx, n)
	if err != nil {
		return err
	}
	defer r.Close()
	if err := tw.WriteHeader(memberHeader(name, img.Layers[n].Size)); err != nil {
		return err
	}
	_, err = io.Copy(tw, &source{ctx: ctx, inner: r})
	return err
}
