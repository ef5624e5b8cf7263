package actioncache

import (
	"context"
	"errors"
	"maps"
	"slices"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/cas"
	"gavel/raftfsm/build"
)

// withDirectories unpacks the output Trees of a result, and stores each Directory message in them as a separate blob.
// The build tool Please needs those blobs as inputs of later actions. It returns the argument `blobs`, the list that a
// cache hit makes readable, with the new blobs added.
//
// The Remote Execution API does not promise these blobs, so a Tree that is too large or unreadable is skipped.
// withDirectories fails only if the store fails.
func (s entries) withDirectories(ctx context.Context, caller build.ID, r *repb.ActionResult, blobs []blob) ([]blob, error) {
	if len(r.OutputDirectories) == 0 {
		return blobs, nil
	}
	w, all := &walk{ctx: ctx, from: s.config.Blobs.View(caller)}, map[cas.Digest][]byte{}
	for _, d := range r.OutputDirectories {
		raw, err := w.read(d.TreeDigest)
		if cas.StoreFailed(err) {
			return nil, err
		}
		_, directories, _ := w.split(raw)
		maps.Copy(all, directories)
	}
	delete(all, cas.Empty)
	for _, d := range digestsOf(blobs) {
		delete(all, d)
	}
	if len(all) == 0 || len(blobs)+len(all) > maxBlobs {
		return blobs, nil
	}
	ds := slices.Collect(maps.Keys(all))
	missing, err := w.from.Missing(ctx, ds)
	var contents []cas.Content
	for _, d := range missing {
		contents = append(contents, cas.Content{Digest: d, Data: all[d]})
	}
	if err = errors.Join(err, errors.Join(cas.PutAll(ctx, w.from, contents)...)); cas.StoreFailed(err) {
		return nil, err
	} else if err != nil {
		return blobs, nil
	}
	for _, d := range ds {
		blobs = append(blobs, blob{d.Sum(), uint64(d.Size)})
	}
	return blobs, nil
}
