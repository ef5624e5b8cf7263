// Package submodules finds the submodules that a build's inputs lack.
package submodules

import (
	"context"
	"io"
	"path"
	"slices"

	"gavel/api/client/internal/gitconfig"
	"gavel/cas"
	"gavel/cas/tree"
)

// These limits are far above those of real projects.
const (
	maxModuleFiles = 100     // .gitmodules that are read
	maxModuleBytes = 1 << 20 // of each
)

// Store has a build's inputs.
type Store interface {
	cas.Fetcher
	cas.Opener
}

// Empty returns the paths that a .gitmodules of an input tree names and that have nothing in
// them, each relative to its .gitmodules. It leaves out what it cannot read, because the advice is optional.
func Empty(ctx context.Context, store Store, root cas.Digest) (empty []string) {
	loaded, err := tree.Load(ctx, store, root, tree.Limits{})
	if err != nil {
		return nil
	}
	filled := map[string]bool{}
	var lists []tree.Entry
	_ = loaded.Walk(func(e tree.Entry) error { // the visitor never fails
		filled[path.Dir(e.Path)] = true
		if e.Type == tree.File && path.Base(e.Path) == ".gitmodules" && len(lists) < maxModuleFiles {
			lists = append(lists, e)
		}
		return nil
	})
	for _, list := range lists {
		for _, s := range settings(ctx, store, list.Digest) {
			if s.Section == "submodule" && s.Key == "path" && !filled[path.Join(path.Dir(list.Path), s.Value)] {
				empty = append(empty, s.Value)
			}
		}
	}
	slices.Sort(empty)
	return slices.Compact(empty)
}

func settings(ctx context.Context, store Store, file cas.Digest) []gitconfig.Setting {
	r, err := store.Open(ctx, file)
	if err != nil {
		return nil
	}
	defer r.Close()
	content, err := io.ReadAll(io.LimitReader(r, maxModuleBytes))
	if err != nil {
		return nil
	}
	all, _ := gitconfig.Parse(content) // a damaged file names no submodule
	return all
}
