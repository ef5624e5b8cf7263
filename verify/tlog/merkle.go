package tlog

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"math/bits"

	"github.com/transparency-dev/merkle/compact"
	"github.com/transparency-dev/merkle/proof"
	"github.com/transparency-dev/merkle/rfc6962"
	"golang.org/x/mod/sumdb/tlog"
)

// ErrProof says that a proof does not match the leaf and the root.
var ErrProof = errors.New("proof is invalid")

// LeafHash returns the hash of an entry as a leaf: SHA-256(0x00 ‖ entry), RFC 6962 section 2.1.
func LeafHash(entry []byte) [32]byte { return tlog.RecordHash(entry) }

// nodeHash returns SHA-256(0x01 ‖ left ‖ right).
func nodeHash(left, right [32]byte) [32]byte { return tlog.NodeHash(left, right) }

// perfectRoot returns the root over hashes, whose number must be a power of two.
func perfectRoot(hashes [][32]byte) [32]byte {
	level := append(make([][32]byte, 0, len(hashes)), hashes...)
	for len(level) > 1 {
		for i := range len(level) / 2 {
			level[i] = nodeHash(level[2*i], level[2*i+1])
		}
		level = level[:len(level)/2]
	}
	return level[0]
}

// foldRoot returns the root of the tree that consists of these perfect subtrees, given from the
// largest, on the left, to the smallest.
func foldRoot(subtrees [][32]byte) [32]byte {
	if len(subtrees) == 0 {
		return sha256.Sum256(nil)
	}
	root := subtrees[len(subtrees)-1]
	for i := len(subtrees) - 2; i >= 0; i-- {
		root = nodeHash(subtrees[i], root)
	}
	return root
}

// nodes is a function that returns the hash of a perfect subtree. Level 0 is the level of the leaves, and index counts
// the subtrees of a level from the left.
type nodes func(level uint, index uint64) ([32]byte, error)

// rootAt returns the root hash that the tree had when its number of leaves was `size`.
func (n nodes) rootAt(size uint64) ([32]byte, error) {
	ids := compact.RangeNodes(0, size, nil)
	hashes, err := n.read(ids)
	if err != nil {
		return [32]byte{}, err
	}
	return foldRoot(hashes), nil
}

func (n nodes) read(ids []compact.NodeID) ([][32]byte, error) {
	hashes := make([][32]byte, len(ids))
	for i, id := range ids {
		var err error
		if hashes[i], err = n(id.Level, id.Index); err != nil {
			return nil, err
		}
	}
	return hashes, nil
}

// inclusion returns the hashes that prove that the leaf with this index was in the tree when the tree had `size` leaves
// (the audit path of RFC 6962).
func (n nodes) inclusion(index, size uint64) ([][32]byte, error) {
	ids, err := proof.Inclusion(index, size)
	if err != nil {
		return nil, fmt.Errorf("proving entry %d: %w", index, err)
	}
	return n.prove(ids)
}

// consistency returns a proof that the tree with `size` leaves begins with the earlier tree with `old` leaves.
func (n nodes) consistency(old, size uint64) ([][32]byte, error) {
	ids, err := proof.Consistency(old, size)
	if err != nil {
		return nil, fmt.Errorf("proving that tree size %d extends size %d: %w", size, old, err)
	}
	return n.prove(ids)
}

func (n nodes) prove(ids proof.Nodes) ([][32]byte, error) {
	hashes, err := n.read(ids.IDs)
	if err != nil {
		return nil, err
	}
	p, err := ids.Rehash(toSlices(hashes), rfc6962.DefaultHasher.HashChildren)
	if err != nil {
		return nil, fmt.Errorf("assembling proof: %w", err)
	}
	return toArrays(p), nil
}

// VerifyInclusion checks that a Merkle tree has the leaf with leafHash at the given index. The tree has `size` leaves
// and the given root. The argument `path` is RFC 6962's audit path, lowest sibling first. The error wraps ErrProof.
func VerifyInclusion(index, size uint64, leafHash, root [32]byte, path [][32]byte) error {
	if len(path) > maxProofHashes {
		return fmt.Errorf("verifying inclusion of entry %d: %w: too many hashes (%d)", index, ErrProof, len(path))
	}
	if err := proof.VerifyInclusion(rfc6962.DefaultHasher, index, size, leafHash[:], toSlices(path), root[:]); err != nil {
		return fmt.Errorf("verifying inclusion of entry %d of %d: %w: %w", index, size, ErrProof, err)
	}
	return nil
}

// VerifyConsistency checks that a newer Merkle tree begins with all leaves of an older one. The older tree has `old`
// leaves and the root oldRoot. The newer has `size` leaves and the root newRoot. The argument `path` is the proof of
// RFC 6962, section 2.1.2. It is empty if old == 0 or old == size. The error wraps ErrProof.
func VerifyConsistency(old, size uint64, oldRoot, newRoot [32]byte, path [][32]byte) error {
	if len(path) > maxProofHashes {
		return fmt.Errorf("verifying that tree size %d extends size %d: %w: too many hashes (%d)", size, old, ErrProof, len(path))
	}
	// The library accepts any root for an empty tree.
	if old == 0 && oldRoot != sha256.Sum256(nil) {
		return fmt.Errorf("verifying that tree size %d extends size 0: %w: an empty tree must have the SHA-256 of the empty string as its root", size, ErrProof)
	}
	if err := proof.VerifyConsistency(rfc6962.DefaultHasher, old, size, toSlices(path), oldRoot[:], newRoot[:]); err != nil {
		return fmt.Errorf("verifying that tree size %d extends size %d: %w: %w", size, old, ErrProof, err)
	}
	return nil
}

func toSlices(hashes [][32]byte) [][]byte {
	out := make([][]byte, len(hashes))
	for i := range hashes {
		out[i] = hashes[i][:]
	}
	return out
}

func toArrays(hashes [][]byte) [][32]byte {
	out := make([][32]byte, len(hashes))
	for i := range hashes {
		out[i] = [32]byte(hashes[i])
	}
	return out
}

// perfectParts splits the hashes of an incomplete tile into perfect subtrees, and returns their roots, the largest
// subtree first.
func perfectParts(hashes [][32]byte) [][32]byte {
	var parts [][32]byte
	for len(hashes) > 0 {
		n := 1 << (bits.Len(uint(len(hashes))) - 1)
		parts = append(parts, perfectRoot(hashes[:n]))
		hashes = hashes[n:]
	}
	return parts
}
