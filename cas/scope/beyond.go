package scope

import (
	"slices"

	"gavel/cas"
)

// Beyond returns up to three groups of blobs: the action with its command, the directories that no set in others has,
// and the files that no set in others has. A group is returned only if it fits completely into *room, which is then
// reduced by the group's size. A single file that is larger than *room is left out of its group. Each blob counts
// blobOverheadBytes in addition to its content.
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
