package lineageindex

import (
	"bytes"
	"net/url"
	"strings"

	"gavel/internal/proof/lineage"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// node identifies something that steps use: a file, a directory, a package, a list of packages, an image, a worker or an
// action. It is the first half of a digest, to save space. A collision is harmless: it only adds extra steps to a recall.
type node [16]byte

const (
	toNode = 'n'
	toRun  = 'r'
)

func blobNode(sum lineage.Sum) node { return node(sum[:]) }

func namedNode(kind, name string) node {
	return blobNode(wire.NewHasher("lineage " + kind).Text(name).Sum())
}

func workerNode(id build.ID) node { return namedNode("worker", string(id[:])) }

func imageNode(digest string) node { return namedNode("image", digest) }

// actionNode returns the node under which an action's reproduced runs are indexed.
func actionNode(sum lineage.Sum) node { return namedNode("action", string(sum[:])) }

// packageNodes returns the node of a package URL, and the node for all versions of the package. It ignores qualifiers,
// case, escapes, and differences between separators that PyPI treats as equal.
func packageNodes(purl string) (exact, anyVersion node) {
	purl, _, _ = strings.Cut(purl, "#")
	purl, _, _ = strings.Cut(purl, "?")
	name, version := strings.ToLower(purl), ""
	if at := strings.LastIndex(name, "@"); at > 0 && name[at-1] != '/' { // npm's scopes begin with @
		name, version = name[:at], name[at:]
	}
	if strings.HasPrefix(name, "pkg:pypi/") {
		name = strings.NewReplacer("_", "-", ".", "-").Replace(name)
	}
	return namedNode("package", unescaped(name+version)), namedNode("package", unescaped(name))
}

func unescaped(s string) string {
	if plain, err := url.PathUnescape(s); err == nil {
		return plain
	}
	return s
}

// users calls visit for each run that used a node, directly or through a directory or package list that contains it. It skips the
// nodes in `seen` and adds those it visits, so that a recall reads each directory once. visit must not read the index.
func (x *Index) users(of node, seen map[node]bool, visit func(runKey) error) error {
	for todo := []node{of}; len(todo) > 0; {
		n := todo[len(todo)-1]
		todo = todo[:len(todo)-1]
		if seen[n] {
			continue
		}
		seen[n] = true
		err := x.read(func(r reading) error {
			c := r.in(bucketUses).Cursor()
			for k, _ := c.Seek(n[:]); bytes.HasPrefix(k, n[:]); k, _ = c.Next() {
				to := k[len(n)+1:]
				if k[len(n)] == toNode {
					todo = append(todo, node(to))
				} else if err := visit(runKey(to)); err != nil {
					return err
				}
			}
			return nil
		})
		if err != nil {
			return err
		}
	}
	return nil
}

func (x *Index) runs(keys []runKey) (out []*run, err error) {
	err = x.read(func(r reading) error {
		for _, k := range keys {
			one, err := r.run(k)
			if err != nil {
				return err
			}
			out = append(out, one)
		}
		return nil
	})
	return out, err
}

// reproduced returns the runs of an action that other machines have confirmed, and that were built without directories
// kept from earlier builds. If there are more than maxCandidates, it returns only the newest.
func (x *Index) reproduced(action lineage.Sum) ([]*run, error) {
	var keys []runKey
	err := x.users(actionNode(action), map[node]bool{}, func(k runKey) error {
		keys = append(keys, k)
		return nil
	})
	if err != nil {
		return nil, err
	}
	return x.runs(keys[max(0, len(keys)-maxCandidates):])
}

// countUnreadable counts, for each owner, the steps whose inputs or results could not be read when they were indexed.
func (x *Index) countUnreadable() (steps map[owner]uint64, err error) {
	steps = map[owner]uint64{}
	err = x.read(func(r reading) error {
		return r.in(bucketGone).ForEach(func(_, raw []byte) error {
			var o owner
			err := wire.Decode(raw, &o)
			steps[o]++
			return err
		})
	})
	return steps, err
}
