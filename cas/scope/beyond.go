package scope

import (
	"slices"

	"gavel/cas"
)

// Beyond returns the action and its command, and the directories and the files that none of the other sets has. Each of
// these three groups is returned whole or not at all: it must fit into *room, which is reduced by the group's size. A file
// that alone is larger than the room does not count. Each blob takes blobOverheadBytes beside its content.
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
