package raftfsm

import (
	"crypto/sha256"

	"gavel/raftfsm/wire"
)

// stateTree is a compact sparse Merkle tree (Dahlberg, Pulls, Peeters, NordSec 2016) over the state's
// records. The state hash therefore depends only on the set of records, and changing a record costs
// O(log n) hashes. A subtree that holds only one record is collapsed into a leaf. The empty tree's hash is all zeros.
//
//	leaf = H("state-leaf" ‖ key ‖ value)    node = H("state-node" ‖ left ‖ right)
type stateTree struct{ root *treeNode }

type treeNode struct {
	left, right *treeNode // both nil in a leaf
	key         [32]byte  // set only in a leaf
	hash        [32]byte
	stale       bool // hash must be recomputed, because something below has changed
}

func newStateTree() *stateTree { return &stateTree{} }

// Root returns the hash of all records. Stale nodes are rehashed here, so a node above several changed
// records is hashed only once.
func (t *stateTree) Root() [32]byte { return nodeHash(t.root) }

const nodeTag = "gavel/v1/state-node\x00"

func nodeHash(n *treeNode) [32]byte {
	if n == nil {
		return [32]byte{}
	}
	if n.stale {
		left, right := nodeHash(n.left), nodeHash(n.right)
		var b [len(nodeTag) + 64]byte // the same bytes as wire.NewHasher("state-node"), but on the stack
		copy(b[:], nodeTag)
		copy(b[len(nodeTag):], left[:])
		copy(b[len(nodeTag)+32:], right[:])
		n.hash, n.stale = sha256.Sum256(b[:]), false
	}
	return n.hash
}

func bit(key *[32]byte, depth int) byte { return key[depth/8] >> (7 - depth%8) & 1 }

func newLeaf(key, value [32]byte) *treeNode {
	return &treeNode{key: key, hash: wire.NewHasher("state-leaf").Fixed(key).Fixed(value).Sum()}
}

func (n *treeNode) leaf() bool { return n.left == nil && n.right == nil }

func (n *treeNode) changed() *treeNode {
	n.stale = true
	return n
}

// Set adds or replaces a record's value.
func (t *stateTree) Set(key, value [32]byte) { t.root = insert(t.root, newLeaf(key, value), 0) }

// Delete removes a record, if it is there.
func (t *stateTree) Delete(key [32]byte) { t.root = remove(t.root, &key, 0) }

func insert(n, leaf *treeNode, depth int) *treeNode {
	switch {
	case n == nil:
		return leaf
	case n.leaf():
		if n.key == leaf.key {
			return leaf
		}
		return split(n, leaf, depth)
	}
	if bit(&leaf.key, depth) == 0 {
		n.left = insert(n.left, leaf, depth+1)
	} else {
		n.right = insert(n.right, leaf, depth+1)
	}
	return n.changed()
}

// split creates inner nodes down to the depth at which the two leaves' keys differ.
func split(a, b *treeNode, depth int) *treeNode {
	n := &treeNode{}
	x, y := bit(&a.key, depth), bit(&b.key, depth)
	switch {
	case x == y && x == 0:
		n.left = split(a, b, depth+1)
	case x == y:
		n.right = split(a, b, depth+1)
	case x == 0:
		n.left, n.right = a, b
	default:
		n.left, n.right = b, a
	}
	return n.changed()
}

func remove(n *treeNode, key *[32]byte, depth int) *treeNode {
	if n == nil || n.leaf() {
		if n != nil && n.key == *key {
			return nil
		}
		return n
	}
	if bit(key, depth) == 0 {
		n.left = remove(n.left, key, depth+1)
	} else {
		n.right = remove(n.right, key, depth+1)
	}
	// If only one record is left in this subtree, collapse the subtree into that record's leaf. Otherwise the
	// tree's shape, and so its hash, would depend on which records were deleted earlier.
	switch {
	case n.left == nil && n.right == nil:
		return nil
	case n.left == nil && n.right.leaf():
		return n.right
	case n.right == nil && n.left.leaf():
		return n.left
	}
	return n.changed()
}
