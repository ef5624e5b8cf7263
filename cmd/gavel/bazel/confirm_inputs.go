package bazel

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"gavel/cas"
	"gavel/internal/proof/check"
	"gavel/internal/proof/lineage"
	"gavel/verify/attest"
)

// InputStore is the farm's store, as the account sees it.
type InputStore interface {
	Missing(context.Context, []cas.Digest) ([]cas.Digest, error)
	Upload(context.Context, []cas.Blob, func(cas.Digest)) error
}

// supplyInputs uploads the inputs of the steps that the store lacks. It takes directories from the proof's blobs, and files
// from dir if they have the right digest. If some files cannot be found, it uploads nothing and returns their paths.
func supplyInputs(ctx context.Context, to InputStore, blobs lineage.Blobs, steps []check.Step, dir string) (gone []string, _ error) {
	var upload []cas.Blob
	paths, listed := map[cas.Digest][]string{}, map[string]bool{}
	var workspace string // of the step that is listed
	var list func(d lineage.Digest, prefix string) error
	list = func(d lineage.Digest, prefix string) error {
		key := prefix + string(d.SHA256[:])
		if listed[key] {
			return nil
		}
		listed[key] = true
		entries, err := blobs.Directory(d)
		if err != nil {
			return err
		}
		upload = append(upload, cas.Blob{Digest: digestOf(d), Open: func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(blobs[d.SHA256])), nil }})
		for _, f := range entries.Files {
			if at, path := digestOf(f.Digest), lineage.Usual(workspace, prefix+f.Path); f.Target == "" && !slices.Contains(paths[at], path) {
				paths[at] = append(paths[at], path)
			}
		}
		for _, sub := range entries.Directories {
			if err := list(sub.Digest, prefix+sub.Path+"/"); err != nil {
				return err
			}
		}
		return nil
	}
	for i := range steps {
		workspace = steps[i].Recipe.Workspace()
		if err := list(steps[i].Recipe.InputRoot, ""); err != nil {
			return nil, err
		}
	}
	missing, err := to.Missing(ctx, slices.Collect(maps.Keys(paths)))
	if err != nil {
		return nil, fmt.Errorf("asking which inputs the farm has: %w", err)
	}
	dirs := withBazels(dir)
	for _, d := range missing {
		if local := find(dirs, paths[d], d); local != "" {
			upload = append(upload, cas.Blob{Digest: d, Open: func() (io.ReadCloser, error) { return os.Open(local) }})
		} else {
			gone = append(gone, paths[d][0])
		}
	}
	slices.Sort(gone)
	if len(gone) > 0 {
		return gone, nil
	}
	return nil, to.Upload(ctx, upload, func(cas.Digest) {})
}

func digestOf(d lineage.Digest) cas.Digest { return cas.OfSum(d.SHA256, d.SizeBytes) }

// withBazels returns the directories in which to look for a build's input files. These are dir and, if dir is a Bazel
// workspace, Bazel's output base.
//
// The output base has the files of external repositories, below external/. The farm may lack them, because Bazel
// uploads no inputs for a cached action. The output base is found through the link bazel-out, which leads to
// BASE/execroot/WORKSPACE/bazel-out.
func withBazels(dir string) []string {
	out, err := filepath.EvalSymlinks(filepath.Join(dir, "bazel-out"))
	if err != nil || filepath.Base(filepath.Join(out, "..", "..")) != "execroot" {
		return []string{dir}
	}
	return []string{dir, filepath.Join(out, "..", "..", "..")}
}

// find returns the path of a local file with the digest d, or "". It looks for each of `paths` in each of `dirs`.
//
// A build that has downloaded packages keeps its sources in the subdirectory attest.SourceDir. So find also tries each
// path without that prefix.
func find(dirs, paths []string, d cas.Digest) string {
	for _, dir := range dirs {
		for _, path := range paths {
			for _, name := range slices.Compact([]string{path, strings.TrimPrefix(path, attest.SourceDir+"/")}) {
				if local := filepath.Join(dir, filepath.FromSlash(name)); holds(local, d) {
					return local
				}
			}
		}
	}
	return ""
}

func holds(path string, d cas.Digest) bool {
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() || info.Size() != d.Size {
		return false
	}
	f, err := os.Open(path)
	if err != nil {
		return false
	}
	defer f.Close()
	sum, err := attest.DigestOf(f)
	return err == nil && sum == d.Sum()
}
