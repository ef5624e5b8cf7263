package beacon

import (
	"bytes"
	"encoding/pem"
	"fmt"

	"github.com/consensys/gnark-crypto/ecc/bls12-381/fr"

	"gavel/raftfsm/wire"
)

// These are the PEM block types of the two secret files. They identify a file's content to a person who finds it.
const (
	sharePEM   = "GAVEL BEACON SHARE"
	dealingPEM = "GAVEL BEACON DEALING"
)

// ShareFile is the content of a file that stores a member's key share, together with the share's ceremony and group
// key.
type ShareFile struct {
	Ceremony Ceremony
	Group    GroupKey
	Share    Share
}

// Bytes returns the file's content: the canonical encoding in a PEM block. The caller must write the file with mode
// 0600.
func (f ShareFile) Bytes() []byte {
	if f.Share.secret.value == nil {
		panic("beacon: writing an empty share")
	}
	return pem.EncodeToMemory(&pem.Block{Type: sharePEM, Bytes: wire.Encode(&f)})
}

// Code encodes or decodes the value in its canonical form.
func (f *ShareFile) Code(c *wire.Coder) {
	f.Ceremony.Code(c)
	f.Group.Code(c)
	c.U32(&f.Share.Index)
	codeSecret(c, &f.Share.secret)
	if c.Decoding() && c.Err() == nil {
		if err := f.Ceremony.checkMember("member", f.Share.Index); err != nil {
			c.Refuse("%v", err)
		}
	}
}

// ParseShareFile parses the output of ShareFile.Bytes. Before signing with the share, the caller must compare Ceremony
// and Group with its own state, and call Share.Check.
func ParseShareFile(b []byte) (ShareFile, error) {
	var f ShareFile
	if err := parsePEM(b, sharePEM, &f); err != nil {
		return ShareFile{}, err
	}
	return f, nil
}

// Bytes returns the content of the file that stores the dealing. The caller must write the file with mode 0600.
func (d *Dealing) Bytes() []byte {
	return pem.EncodeToMemory(&pem.Block{Type: dealingPEM, Bytes: wire.Encode(d)})
}

// Code encodes or decodes the value in its canonical form.
func (d *Dealing) Code(c *wire.Coder) {
	d.ceremony.Code(c)
	c.U32(&d.dealer)
	if c.Decoding() && c.Err() == nil {
		if err := d.ceremony.checkMember("dealer", d.dealer); err != nil {
			c.Refuse("%v", err)
		}
	}
	if c.Err() != nil {
		return
	}
	if c.Decoding() {
		polynomial := make([]fr.Element, d.ceremony.Threshold())
		d.polynomial = &polynomial
	}
	for i := range *d.polynomial {
		codeSecret(c, &Secret{&(*d.polynomial)[i]})
	}
}

// ParseDealing parses the output of Dealing.Bytes.
func ParseDealing(b []byte) (*Dealing, error) {
	d := new(Dealing)
	if err := parsePEM(b, dealingPEM, d); err != nil {
		return nil, err
	}
	return d, nil
}

// codeSecret encodes or decodes a secret scalar as 32 big-endian bytes. Decoding refuses zero, and values that are not
// below the group order. If s already points to a value, decoding overwrites that value.
func codeSecret(c *wire.Coder, s *Secret) {
	var raw [scalarBytes]byte
	if !c.Decoding() {
		raw = s.value.Bytes()
	}
	c.Bytes32(&raw)
	if !c.Decoding() || c.Err() != nil {
		return
	}
	value, err := decodeScalar(raw[:])
	if err == nil && value.IsZero() {
		err = fmt.Errorf("%w: the value is zero", ErrBadScalar)
	}
	if err != nil {
		c.Refuse("%v", err)
		return
	}
	if s.value == nil {
		s.value = new(fr.Element)
	}
	s.value.Set(value)
}

// parsePEM decodes a file that consists of exactly one PEM block of the given type. It refuses any other text in the
// file.
func parsePEM(b []byte, kind string, into wire.Record) error {
	if len(b) > maxFileBytes {
		return fmt.Errorf("reading %s: the file has %d bytes, but at most %d are allowed", kind, len(b), maxFileBytes)
	}
	block, _ := pem.Decode(b)
	if block == nil || block.Type != kind {
		return fmt.Errorf("reading %s: the file has no PEM block of this type; restore the file from its backup", kind)
	}
	// encoding/pem accepts spaces, headers and text around the block. Our files have none,
	// so a file that has them was edited.
	if !bytes.Equal(pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: block.Bytes}), b) {
		return fmt.Errorf("reading %s: the file was edited; restore it from its backup", kind)
	}
	if err := wire.Decode(block.Bytes, into); err != nil {
		return fmt.Errorf("reading %s: %w; restore the file from its backup", kind, err)
	}
	return nil
}
