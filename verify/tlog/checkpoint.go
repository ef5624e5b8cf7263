package tlog

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"golang.org/x/mod/sumdb/note"
)

// Origin returns the name of a cluster's log. It has the form of a host name, because some tools
// look up a log's key by its host.
func Origin(cluster [32]byte) string { return "gavel-" + hex.EncodeToString(cluster[:8]) + ".log" }

// Checkpoint describes a log at some moment: it had Size entries, whose Merkle tree (RFC 6962) has
// the root Root.
type Checkpoint struct {
	Origin string
	Size   uint64
	Root   [32]byte
}

// text returns the text of the checkpoint's note (https://c2sp.org/tlog-checkpoint), without
// extension lines.
func (c Checkpoint) text() string {
	return fmt.Sprintf("%s\n%d\n%s\n", c.Origin, c.Size, base64.StdEncoding.EncodeToString(c.Root[:]))
}

// parseText parses a checkpoint's text, which must be in exactly the form that Checkpoint.text writes. It returns any
// extension lines unchecked.
func parseText(text string) (c Checkpoint, extensions string, err error) {
	malformed := func(what string) (Checkpoint, string, error) {
		return Checkpoint{}, "", fmt.Errorf("checkpoint: %w: %s", ErrMalformed, what)
	}
	lines := strings.SplitN(text, "\n", 4)
	if len(lines) < 4 {
		return malformed("it has fewer than three lines")
	}
	if !validName(lines[0]) {
		return malformed("its origin is not a valid name")
	}
	size, err := strconv.ParseUint(lines[1], 10, 64)
	if err != nil || size > maxSize || strconv.FormatUint(size, 10) != lines[1] {
		return malformed("its size is not a decimal number")
	}
	root, err := parseHash(lines[2])
	if err != nil {
		return malformed("its root is not 32 bytes in base64")
	}
	return Checkpoint{Origin: lines[0], Size: size, Root: root}, lines[3], nil
}

// parseSaved parses a checkpoint that this package saved for its own use. The checkpoint must have the given origin
// and no extension lines.
func parseSaved(content []byte, origin string) (Checkpoint, error) {
	c, rest, err := parseText(string(content))
	if err == nil && (rest != "" || c.Origin != origin) {
		err = fmt.Errorf("checkpoint: %w: want a checkpoint for %s with no extra lines", ErrMalformed, origin)
	}
	return c, err
}

// parseHash reads a hash in canonical base64.
func parseHash(s string) (h [32]byte, err error) {
	raw, err := base64.StdEncoding.Strict().DecodeString(s)
	if err != nil || len(raw) != hashBytes || base64.StdEncoding.EncodeToString(raw) != s {
		return h, fmt.Errorf("hash: %w: not 32 bytes in base64", ErrMalformed)
	}
	return [32]byte(raw), nil
}

// validName reports whether a signed note may have this key name (https://c2sp.org/signed-note):
// no spaces, no plus, no control characters.
func validName(name string) bool {
	return name != "" && len(name) <= maxOriginBytes && utf8.ValidString(name) &&
		strings.IndexFunc(name, func(r rune) bool { return unicode.IsSpace(r) || unicode.IsControl(r) || r == '+' }) < 0
}

// readNote checks the size of a signed note and parses it. It checks no signature.
func readNote(signed []byte) (*note.Note, error) {
	if len(signed) > MaxNoteBytes {
		return nil, fmt.Errorf("signed note: %w: it has %d bytes, but the limit is %d", ErrMalformed, len(signed), MaxNoteBytes)
	}
	_, err := note.Open(signed, nil)
	unverified, ok := err.(*note.UnverifiedNoteError)
	if !ok {
		return nil, fmt.Errorf("signed note: %w: %w", ErrMalformed, err)
	}
	return unverified.Note, nil
}

// ReadUnverified reads a signed checkpoint without checking any signature; Trust.Open checks them.
func ReadUnverified(signed []byte) (Checkpoint, error) {
	n, err := readNote(signed)
	if err != nil {
		return Checkpoint{}, err
	}
	c, _, err := parseText(n.Text)
	return c, err
}

// SignCheckpoint returns the checkpoint as a note signed by the log's key. sign signs the note's
// text. pkix is the log's public key, which must be Ed25519; a signature that does not verify with
// it is refused.
func SignCheckpoint(c Checkpoint, sign func(msg []byte) ([]byte, error), pkix []byte) ([]byte, error) {
	if _, _, err := parseText(c.text()); err != nil {
		return nil, fmt.Errorf("signing checkpoint: %w", err)
	}
	key, err := logKey(c.Origin, pkix)
	if err != nil {
		return nil, fmt.Errorf("signing checkpoint: %w", err)
	}
	line, err := key.signLine(c.text(), 0, sign)
	if err != nil {
		return nil, fmt.Errorf("signing checkpoint of size %d: %w", c.Size, err)
	}
	return append([]byte(c.text()+"\n"), line...), nil
}

// Cosign returns one signature line ("— name base64\n") for a note. With an Ed25519 key, the line is a cosignature/v1
// with the given time (https://c2sp.org/tlog-cosignature). With an ECDSA P-256 key, it is a plain note signature, which
// has no time.
//
// Cosign checks the note's format and its own signature, but not the signatures that are already on the note. Check
// those first, with Trust.Open or a Witness.
func Cosign(signed []byte, name string, unixSeconds int64, sign func([]byte) ([]byte, error), pkix []byte) (line []byte, err error) {
	n, err := readNote(signed)
	if err != nil {
		return nil, fmt.Errorf("cosigning as %s: %w", name, err)
	}
	if _, _, err := parseText(n.Text); err != nil {
		return nil, fmt.Errorf("cosigning as %s: %w", name, err)
	}
	key, err := cosignerKey(name, pkix)
	if err != nil {
		return nil, fmt.Errorf("cosigning as %s: %w", name, err)
	}
	if line, err = key.signLine(n.Text, unixSeconds, sign); err != nil {
		return nil, fmt.Errorf("cosigning as %s: %w", name, err)
	}
	return line, nil
}

// AddSignatures returns the note with more signature lines. A new signature replaces an older one
// by the same key, so adding a line twice changes nothing. Only the form of the lines is checked.
func AddSignatures(signed []byte, lines ...[]byte) ([]byte, error) {
	n, err := readNote(signed)
	if err != nil {
		return nil, fmt.Errorf("adding signatures: %w", err)
	}
	kept := n.UnverifiedSigs
	for _, line := range lines {
		// Parse the line as the only signature of a note.
		one, err := readNote(append([]byte(n.Text+"\n"), line...))
		if err != nil || len(one.UnverifiedSigs) != 1 || bytes.Count(line, []byte("\n")) != 1 || one.Text != n.Text {
			return nil, fmt.Errorf("adding signatures: line %q: %w: not one signature line", cut(line), ErrMalformed)
		}
		sig, replaced := one.UnverifiedSigs[0], false
		for i, old := range kept {
			if old.Name == sig.Name && old.Hash == sig.Hash {
				kept[i], replaced = sig, true
				break
			}
		}
		if !replaced {
			kept = append(kept, sig)
		}
	}
	out, err := note.Sign(&note.Note{Text: n.Text, Sigs: kept})
	if err != nil {
		return nil, fmt.Errorf("adding signatures: %w", err)
	}
	if len(out) > MaxNoteBytes || len(kept) > maxSignatures {
		return nil, fmt.Errorf("adding signatures: the note would have %d signatures and %d bytes, but the limits are %d signatures and %d bytes", len(kept), len(out), maxSignatures, MaxNoteBytes)
	}
	return out, nil
}

// cut shortens a line for an error message.
func cut(line []byte) []byte { return line[:min(len(line), 80)] }
