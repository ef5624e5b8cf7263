package tlog

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"sync"
	"time"

	"golang.org/x/mod/sumdb/note"
)

// ErrUnknownLog says that a witness does not watch a log: give it the log's key.
var ErrUnknownLog = errors.New("log is not watched by this witness")

// ConflictError means that a checkpoint does not extend the latest checkpoint that the witness has cosigned, which has
// Size entries. Retry with a consistency proof from that size. If SameSize is true, the witness has a different root
// for the first Size entries. No proof can help then, because the log has two histories.
type ConflictError struct {
	Size     uint64
	SameSize bool
}

func (e *ConflictError) Error() string {
	if e.SameSize {
		return fmt.Sprintf("a checkpoint of size %d with another root was cosigned before: the log has two histories; keep both as evidence", e.Size)
	}
	return fmt.Sprintf("the latest cosigned checkpoint has size %d: prove consistency from there", e.Size)
}

// Witness cosigns checkpoints of logs. It signs a checkpoint only if it extends the latest one
// that it cosigned of that log (https://c2sp.org/tlog-witness). Coordinators are witnesses of
// their own log. A Witness is safe for concurrent use, but only one process may open its
// directory.
type Witness struct {
	self Cosigner
	sign func([]byte) ([]byte, error)
	now  func() time.Time

	mu   sync.Mutex
	dir  *directory
	logs map[string]*witnessed // by origin; guarded by mu
}

// witnessed is a witness's state for one log.
type witnessed struct {
	keys   []note.Verifier // any one of them may sign for the log
	latest Checkpoint      // as saved in the file; size 0 before the first
	broken error           // set by a failed write, because the file's content is then unknown
}

// OpenWitness opens a witness with its saved checkpoints in dir, or starts a new one there. It
// signs as self with sign; now is its clock.
func OpenWitness(dir string, self Cosigner, sign func([]byte) ([]byte, error), now func() time.Time) (*Witness, error) {
	return openWitness(dir, self, sign, now, osFiles{})
}

func openWitness(dir string, self Cosigner, sign func([]byte) ([]byte, error), now func() time.Time, files filesystem) (*Witness, error) {
	if _, err := cosignerKey(self.Name, self.PKIX); err != nil {
		return nil, fmt.Errorf("opening witness: %w", err)
	}
	d, err := openDirectory(dir, files)
	if err != nil {
		return nil, fmt.Errorf("opening witness: %w", err)
	}
	return &Witness{self: self, sign: sign, now: now, dir: d, logs: map[string]*witnessed{}}, nil
}

// Watch makes the witness cosign a log from now on. pkix is the log's key, Ed25519 in PKIX DER, or
// several keys if the log has changed its key.
func (w *Witness) Watch(origin string, pkix ...[]byte) error {
	var trusted []note.Verifier
	for i, p := range pkix {
		k, err := logKey(origin, p)
		if err != nil {
			return fmt.Errorf("watching log %s: %w", origin, err)
		}
		if !slices.ContainsFunc(pkix[:i], func(q []byte) bool { return bytes.Equal(p, q) }) {
			trusted = append(trusted, k)
		}
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	latest := Checkpoint{Origin: origin, Root: foldRoot(nil)}
	content, err := os.ReadFile(w.dir.at(checkpointFileName(origin)))
	if err == nil {
		if latest, err = parseSaved(content, origin); err != nil {
			return fmt.Errorf("watching log %s: %w: the last cosigned checkpoint cannot be read (%w), and without that checkpoint the witness might sign a second history", origin, ErrDamaged, err)
		}
	} else if !errors.Is(err, fs.ErrNotExist) {
		return fmt.Errorf("watching log %s: %w", origin, err)
	}
	w.logs[origin] = &witnessed{keys: trusted, latest: latest}
	return nil
}

// checkpointFileName returns the name of the file that stores a log's latest cosigned checkpoint. It is a hash of the origin,
// because an origin may not be a valid file name.
func checkpointFileName(origin string) string {
	digest := sha256.Sum256([]byte(origin))
	return hex.EncodeToString(digest[:])
}

// Latest returns the latest cosigned checkpoint of a log, with size 0 before the first.
func (w *Witness) Latest(origin string) (Checkpoint, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	log, ok := w.logs[origin]
	if !ok {
		return Checkpoint{}, fmt.Errorf("log %q: %w", origin, ErrUnknownLog)
	}
	return log.latest, nil
}

// Update cosigns a signed checkpoint, and returns the signature line. path must prove that the checkpoint extends the
// latest cosigned one, whose size is old (see VerifyConsistency). Update saves the checkpoint before it signs.
//
// The error wraps a *ConflictError if old is not the latest size, or if the checkpoint has that size but a different
// root. Any other refusal wraps ErrMalformed, ErrUnknownLog, ErrProof, or ErrSignature if the log's signature is
// missing. A failure to save or sign is returned too.
func (w *Witness) Update(old uint64, path [][32]byte, signed []byte) (line []byte, err error) {
	n, err := readNote(signed)
	if err != nil {
		return nil, fmt.Errorf("witnessing: %w", err)
	}
	c, _, err := parseText(n.Text)
	if err != nil {
		return nil, fmt.Errorf("witnessing: %w", err)
	}
	w.mu.Lock()
	defer w.mu.Unlock()
	log, ok := w.logs[c.Origin]
	if !ok {
		return nil, fmt.Errorf("witnessing log %q: %w", c.Origin, ErrUnknownLog)
	}
	if err := log.admit(old, path, c, signed); err != nil {
		return nil, fmt.Errorf("witnessing log %s at size %d: %w", c.Origin, c.Size, err)
	}
	if c != log.latest {
		// Save first: if the machine crashes before it signs, the same request can simply be
		// repeated.
		if err := w.dir.write([]stored{{checkpointFileName(c.Origin), []byte(c.text())}}); err != nil {
			log.broken = fmt.Errorf("saving a checkpoint failed, restart the witness: %w", err)
			return nil, fmt.Errorf("witnessing log %s at size %d: %w", c.Origin, c.Size, log.broken)
		}
		log.latest = c
	}
	return Cosign(signed, w.self.Name, w.now().Unix(), w.sign, w.self.PKIX)
}

// admit returns an error unless the witness may accept c as the successor of its latest checkpoint of this log. It
// makes the checks in the order of the C2SP specification tlog-witness.
func (log *witnessed) admit(old uint64, path [][32]byte, c Checkpoint, signed []byte) error {
	// One valid signature is enough, but a wrong one by a known key makes the note invalid.
	_, unsigned := note.Open(signed, note.VerifierList(log.keys...))
	switch {
	case unsigned != nil:
		return fmt.Errorf("%w: the checkpoint is not signed by any known key of the log: %w", ErrSignature, unsigned)
	case log.broken != nil:
		return log.broken
	case old > c.Size:
		return fmt.Errorf("%w: the old size %d is larger than the checkpoint's size %d", ErrMalformed, old, c.Size)
	case old != log.latest.Size:
		return &ConflictError{Size: log.latest.Size}
	case c.Size == log.latest.Size && c.Root != log.latest.Root:
		return &ConflictError{Size: log.latest.Size, SameSize: true}
	}
	return VerifyConsistency(old, c.Size, log.latest.Root, c.Root, path)
}
