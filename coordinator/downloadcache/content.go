package downloadcache

import (
	"context"
	"fmt"
	"slices"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/cas"
	"gavel/cas/tree"
)

// reachableBlobs returns all blobs that a record refers to, directly or through directories, and marks each as used. If
// one is missing, the error wraps cas.ErrNotFound. Directories have the size limits of a tree, but their links and
// names are not checked.
func reachableBlobs(ctx context.Context, in cas.Store, r *record, directory bool) ([]cas.Digest, error) {
	all, queue := append(slices.Clone(r.blobs), r.content), slices.Clone(r.directories)
	if directory {
		queue = append(queue, r.content)
	}
	var budget tree.Budget
	for seen := map[cas.Digest]bool{}; len(queue) > 0; queue = queue[1:] {
		d := queue[0]
		if seen[d] {
			continue
		}
		seen[d], all = true, append(all, d)
		files, below, err := readDirectory(ctx, in, d, &budget)
		if err != nil {
			return nil, err
		}
		all, queue = append(all, files...), append(queue, below...)
	}
	missing, err := in.Missing(ctx, all)
	if err == nil && len(missing) > 0 {
		err = cas.NotFound(missing[0])
	}
	return all, err
}

func readDirectory(ctx context.Context, in cas.Opener, d cas.Digest, budget *tree.Budget) (files, below []cas.Digest, err error) {
	if err := budget.Admit(d); err != nil {
		return nil, nil, err
	}
	raw, err := cas.ReadAll(ctx, in, d)
	if err != nil {
		return nil, nil, err
	}
	var m repb.Directory
	if err = budget.Decode(raw, &m); err == nil {
		files, err = digestsOf(m.Files)
	}
	if err == nil {
		below, err = digestsOf(m.Directories)
	}
	if err != nil {
		return nil, nil, cas.Malformed(fmt.Errorf("directory %s: %w", d, err))
	}
	return files, below, nil
}

func digestsOf[N interface{ GetDigest() *repb.Digest }](nodes []N) (ds []cas.Digest, err error) {
	ds = make([]cas.Digest, len(nodes))
	for i := 0; i < len(nodes) && err == nil; i++ {
		ds[i], err = cas.FromProto(nodes[i].GetDigest())
	}
	return ds, err
}
