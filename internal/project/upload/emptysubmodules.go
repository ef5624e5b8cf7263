package upload

import (
	"context"
	"io"
	"path"
	"slices"

	"gavel/cas"
	"gavel/cas/tree"
	"gavel/internal/project/safegitconfig"
)

// These constants limit the number and the size of the .gitmodules files that are read. Real projects stay far below
// them.
const (
	maxModuleFiles = 100     // .gitmodules that are read
	maxModuleBytes = 1 << 20 // of each
)

// InputStore is the blob store from which a build's inputs are read.
type InputStore interface {
	cas.Fetcher
	cas.Opener
}

// EmptySubmodules returns the paths of the submodules that are empty in an input tree. Each path is relative to the
// .gitmodules file that names it. It skips files that it cannot read, because its result is only used for advice.
func EmptySubmodules(ctx context.Context, store InputStore, root cas.Digest) (empty []string) {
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
		for _, s := range moduleSettings(ctx, store, list.Digest) {
			if s.Section == "submodule" && s.Key == "path" && !filled[path.Join(path.Dir(list.Path), s.Value)] {
				empty = append(empty, s.Value)
			}
		}
	}
	slices.Sort(empty)
	return slices.Compact(empty)
}

func moduleSettings(ctx context.Context, store InputStore, file cas.Digest) []safegitconfig.Setting {
	r, err := store.Open(ctx, file)
	if err != nil {
		return nil
	}
	defer r.Close()
	content, err := io.ReadAll(io.LimitReader(r, maxModuleBytes))
	if err != nil {
		return nil
	}
	all, _ := safegitconfig.Parse(content) // a damaged file names no submodule
	return all
}
