//go:build linux

package jobs

import (
	"bytes"
	"fmt"
	"io"
	"log"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/google/go-containerregistry/pkg/registry"

	"gavel/cas"
	"gavel/internal/project/jobfile"
	"gavel/internal/release/recipe"
	"gavel/internal/release/verifying"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/imagetest"
	"gavel/internal/testkit/sandboxtest"
	"gavel/sandbox"
	"gavel/sandbox/image"
)

func layerWith(t *testing.T, content string) []byte {
	e := sandboxtest.Entry{Content: content}
	e.Name = "tool"
	return sandboxtest.Archive(t, e)
}

// The inputs were 42 files, which a release page cannot have.
func TestTheInputsOfAFlatFolderAreOneArchiveWithItsImages(t *testing.T) {
	images := map[string]sandbox.Image{}
	for _, content := range []string{"one", "two"} {
		img := sandboxtest.Image(t, layerWith(t, content))
		images[img.Root()] = img
	}
	write := func(flat bool, umask int) (*release, []string) {
		defer syscall.Umask(syscall.Umask(umask))
		r := &run{stage: t.TempDir(), release: &release{commit: &recipe.Commit{Release: &jobfile.Release{Flat: flat}}, folder: t.TempDir(), withInputs: true, images: images}}
		files.Write(t, r.stagedInputs(), map[string]string{"packages/sha512-" + strings.Repeat("0", 128): "a package"})
		written, err := r.writeInputs(t.Context(), r.release.folder)
		if err != nil {
			t.Fatal(err)
		}
		for root := range images {
			source, exists := verifying.ImageSource(r.release.commit, r.release.folder, root)
			img, err := image.Open(t.Context(), source, image.Options{})
			if err != nil || !exists || img.Image.Root() != root {
				t.Fatalf("%s gives %v, %v", source, img, err)
			}
			img.Close()
		}
		return r.release, written
	}
	var archives [][]byte
	for _, umask := range []int{0o022, 0o077} {
		rel, written := write(true, umask)
		raw, err := os.ReadFile(filepath.Join(rel.folder, verifying.InputsArchive))
		if all, _ := os.ReadDir(rel.folder); err != nil || len(all) != 1 || !slices.Equal(written, []string{verifying.InputsArchive}) || !bytes.Contains(raw, []byte("a package")) {
			t.Fatalf("the folder has %v, and lists %q: %v", all, written, err)
		}
		archives = append(archives, raw)
	}
	if !bytes.Equal(archives[0], archives[1]) {
		t.Error("equal inputs give different archives")
	}
	rel, written := write(false, 0o022)
	if packages, _ := filepath.Glob(filepath.Join(rel.folder, "release.inputs/packages/*")); len(packages) != 1 || len(written) != 1 || written[0] != "release.inputs" {
		t.Errorf("a folder with directories has %q, and lists %q", packages, written)
	}
}

func TestAnAddressOfAnotherImageIsRefused(t *testing.T) {
	r := imagetest.Serve(t, registry.New(registry.Logger(log.New(io.Discard, "", 0))))
	own, other := r.Push("tools:1", layerWith(t, "one")), r.Push("tools:2", layerWith(t, "two"))
	img, err := image.Open(t.Context(), "docker://"+r.Host+"/tools:1", image.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer img.Close()
	for digest, words := range map[string]string{
		own.Index: "", other.Index: "does not lead to the pinned image", other.Manifest: "leads to the image " + other.Config, cas.Of(nil).OCI().String(): "does not have this image",
	} {
		c := &recipe.Commit{Version: 2, Release: &jobfile.Release{Images: []string{"docker://" + r.Host + "/tools@" + digest}}}
		rel := &release{commit: c, images: map[string]sandbox.Image{own.Config: img.Image}}
		err := rel.followAddresses(t.Context())
		if (err == nil) != (words == "") || !strings.Contains(fmt.Sprint(err), words) || err == nil && len(rel.manifests) != 2 {
			t.Errorf("want %q, got %v and %d manifests", words, err, len(rel.manifests))
		}
	}
}
