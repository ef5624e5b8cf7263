package visibility

import (
	"slices"

	"gavel/cas"
)

// Beyond returns blobs of s that the sets in `others` lack, as far as they fit into a budget of *room bytes. It
// subtracts their size from *room. Each blob counts with its size plus blobOverheadBytes.
//
// The blobs form three groups, and each group is returned whole or not at all. The first is the action with its
// command, even if another set has them. The second is the directories, and the third is the files. A file that alone
// exceeds *room is left out of its group.
func (s *Set) Beyond(others []*Set, room *int64) (out []cas.Digest) {
	var group []key
	var bytes int64
	add := func(k key) {
		if k.size > 0 {
			group, bytes = append(group, k), bytes+k.size+blobOverheadBytes
		}
	}
	end := func() {
		if bytes <= *room {
			*room -= bytes
			for _, k := range group {
				out = append(out, cas.OfSum(k.sum, k.size))
			}
		}
		group, bytes = nil, 0
	}
	isNew := func(k key) bool {
		return !slices.ContainsFunc(others, func(o *Set) bool { _, has := o.blobs[k]; return has })
	}
	add(s.action) // workers keep neither on disk
	add(s.command)
	end()
	for _, wanted := range []kind{kindDirectory, kindFile} {
		for k, is := range s.blobs {
			if bytes > *room {
				break
			}
			if is == wanted && (is == kindDirectory || k.size+blobOverheadBytes <= *room) && isNew(k) {
				add(k)
			}
		}
		end()
	}
	return out
}
