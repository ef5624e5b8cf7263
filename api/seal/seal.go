// Package seal encrypts and decrypts the messages between the parties of a farm, and manages their X25519 keys. The
// messages are build logs for their requester, and the openings of commitments, which workers lodge with the
// coordinators. The package never judges whether decrypted content is true, sends nothing, and stores only the key
// files that it is asked to write.
//
// Every message is one HPKE base-mode message (RFC 9180, DHKEM(X25519, HKDF-SHA256), HKDF-SHA256, ChaCha20Poly1305).
// Its info parameter names the one context to which the message belongs, so that it cannot be decrypted in any other.
package seal

import (
	"bytes"
	"crypto/hpke"
	"errors"
	"fmt"

	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// ErrOpen says that a message cannot be decrypted: it was encrypted for another key or context, or has been modified.
var ErrOpen = errors.New("the sealed message cannot be decrypted")

// Lodgement encrypts the opening of a worker's commitment (the data that reveals the worker's result) to every
// coordinator. The coordinators must be sorted by id. It returns the encoded build.Lodgement, which the worker sends in
// its Commit command.
func Lodgement(coordinators []build.Coordinator, cluster, buildID, assignment, commitment build.ID, opening *build.Opening) ([]byte, error) {
	if len(coordinators) == 0 || len(coordinators) > MaxCoordinators {
		return nil, fmt.Errorf("cannot encrypt a commitment's opening for %d coordinators: want 1 to %d", len(coordinators), MaxCoordinators)
	}
	info := build.LodgeInfo(cluster, buildID, assignment, commitment)
	plain := wire.Encode(opening)
	var l build.Lodgement
	for i := range coordinators {
		c := &coordinators[i]
		if i > 0 && wire.Compare32(coordinators[i-1].ID, c.ID) >= 0 {
			return nil, fmt.Errorf("encrypting a commitment's opening: the coordinator list is not sorted by id at %s", c.Name)
		}
		sealed, err := sealTo(c.SealKey, info, plain)
		if err != nil {
			return nil, fmt.Errorf("sealing an opening to coordinator %s: %w", c.Name, err)
		}
		l.Sealed = append(l.Sealed, sealed)
	}
	lodged, maximum := wire.Encode(&l), build.MaxLodgedBytes
	if len(opening.Rows) > 0 || opening.Annex.Present() {
		maximum = build.MaxShiftLodgedBytes
	}
	if len(lodged) > maximum {
		return nil, fmt.Errorf("a commitment's opening encrypted for %d coordinators has %d bytes, but at most %d fit in a commit command", len(coordinators), len(lodged), maximum)
	}
	return lodged, nil
}

// OpenLodgement decrypts the opening of a worker's commitment (the data that reveals the worker's result). The argument
// `lodged` holds one encrypted copy of the opening for each coordinator, sorted by the coordinators' ids. The argument
// `count` is their number, and `index` is this coordinator's position, from 0.
//
// The caller must check that the opening matches the commitment. The error wraps ErrOpen whenever the lodged data is at
// fault.
func OpenLodgement(key *PrivateKey, index, count int, cluster, buildID, assignment, commitment build.ID, lodged []byte) (*build.Opening, error) {
	var l build.Lodgement
	if err := wire.Decode(lodged, &l); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOpen, err)
	}
	if len(l.Sealed) != count || index < 0 || index >= count {
		return nil, fmt.Errorf("%w: the commitment has %d sealed messages; want %d, and one at index %d", ErrOpen, len(l.Sealed), count, index)
	}
	plain, err := open(key, build.LodgeInfo(cluster, buildID, assignment, commitment), l.Sealed[index])
	if err != nil {
		return nil, err
	}
	var o build.Opening
	if err := wire.Decode(plain, &o); err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOpen, err)
	}
	return &o, nil
}

// Log encrypts one chunk of a build's log to the requester's X25519 public key, build.Terms.LogKey. Chunks are numbered
// from 0 within their assignment. The number is authenticated, so the cluster can drop the end of a log, but cannot
// reorder a log or mix two logs.
func Log(to [32]byte, buildID, assignment build.ID, sequence uint64, plain []byte) ([]byte, error) {
	if len(plain) > MaxLogChunkBytes {
		return nil, fmt.Errorf("a log chunk has %d bytes, but at most %d can be sealed", len(plain), MaxLogChunkBytes)
	}
	sealed, err := sealTo(to[:], logInfo(buildID, assignment, sequence), plain)
	if err != nil {
		return nil, fmt.Errorf("sealing log chunk %d: %w", sequence, err)
	}
	return sealed, nil
}

// OpenLog decrypts a chunk that Log encrypted. The error wraps ErrOpen.
func OpenLog(key *PrivateKey, buildID, assignment build.ID, sequence uint64, sealed []byte) ([]byte, error) {
	if len(sealed) > MaxSealedLogChunkBytes {
		return nil, fmt.Errorf("%w: log chunk %d has %d bytes, but at most %d are allowed", ErrOpen, sequence, len(sealed), MaxSealedLogChunkBytes)
	}
	plain, err := open(key, logInfo(buildID, assignment, sequence), sealed)
	if err != nil {
		return nil, fmt.Errorf("log chunk %d: %w", sequence, err)
	}
	return plain, nil
}

// EmptyLog reports whether an encrypted log chunk contains no text. A log that begins with an empty chunk also ends
// with one, so its reader can tell whether the log is complete. Other logs do not show whether their end is missing.
func EmptyLog(sealed []byte) bool { return len(sealed) == overheadBytes }

// logInfo returns the HPKE info parameter with which a chunk of a build's log is encrypted. It consists of the label
// "log", the ids of the build and of the assignment, and the chunk's sequence number. It omits the cluster's id,
// because the build's id is a hash that already covers it.
func logInfo(buildID, assignment build.ID, sequence uint64) []byte {
	return wire.NewHasher("log").Fixed(buildID).Fixed(assignment).U64(sequence).Preimage()
}

func sealTo(public, info, plain []byte) ([]byte, error) {
	key, err := kem.NewPublicKey(public)
	if err != nil {
		return nil, fmt.Errorf("not an X25519 public key: %w", err)
	}
	sealed, err := hpke.Seal(key, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), info, plain)
	if err != nil {
		return nil, fmt.Errorf("encrypting: %w", err)
	}
	return sealed, nil
}

func open(key *PrivateKey, info, sealed []byte) ([]byte, error) {
	plain, err := hpke.Open(key.hpke, hpke.HKDFSHA256(), hpke.ChaCha20Poly1305(), info, bytes.Clone(sealed))
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrOpen, err)
	}
	return plain, nil
}

// Stream encrypts a command's whole stdout or stderr to a log key. sum is the SHA-256 of plain.
func Stream(to, sum [32]byte, plain []byte) ([]byte, error) {
	return sealTo(to[:], streamInfo(sum), plain)
}

// OpenStream decrypts a message that Stream encrypted.
func OpenStream(key *PrivateKey, sum [32]byte, sealed []byte) ([]byte, error) {
	return open(key, streamInfo(sum), sealed)
}

// streamInfo returns the HPKE info parameter with which a command's stdout or stderr is encrypted. It consists of the
// label "stream" and the given hash. These are the bytes that wire.Hasher would hash for H("stream" ‖ sum).
func streamInfo(sum [32]byte) []byte { return wire.NewHasher("stream").Fixed(sum).Preimage() }
