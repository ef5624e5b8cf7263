package lineage

import (
	"bytes"
	"cmp"
	"compress/flate"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
	"strings"

	"gavel/internal/base/shortid"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// A proof file consists of the magic, the version, the body's size as u32, the deflated body, and the SHA-256 of all
// the preceding bytes. The body has a canonical encoding, but the deflated bytes differ between compressors. The
// checksum ensures that a change to any byte of the file is detected.
const (
	magic   = "gavel-proof\n"
	version = 1
	// releaseVersion is the file format version whose body ends with a Release. Other proofs use version 1, which every
	// version of gavel can read.
	releaseVersion = 2
	// folderVersion is the file format version that adds Manifests and Attached at the end of the Release. It is used if
	// Release.Recipe, the version of the release rules, is 2 or higher.
	folderVersion = 3
	headerBytes   = len(magic) + 1 + 4
	// converted is the magic with Windows line endings, as it appears in a proof that was copied as text.
	converted = "gavel-proof\r\n"
)

// ErrProof means that a file is not a proof, or is a damaged proof.
var ErrProof = errors.New("not a usable proof")

// GraphFile is the name of the file that lists the steps which led to a build's outputs. It is saved with the build's
// attestations.
const GraphFile = "graph.proof"

// IsProof reports whether a file begins with the magic of a proof, even if its line endings were converted.
func IsProof(start []byte) bool {
	return bytes.HasPrefix(start, []byte(magic)) || bytes.HasPrefix(start, []byte(converted))
}

// IsRelease reports whether a file begins with the header of a release's proof.
func IsRelease(start []byte) bool {
	return bytes.HasPrefix(start, []byte(magic)) && len(start) > len(magic) && start[len(magic)] >= releaseVersion
}

// Encode returns p in the proof file format. It sorts the records and removes duplicates, without modifying p. The file
// lacks the commands that are withheld.
func Encode(p *Proof) ([]byte, error) {
	sorted := p.Public().sorted()
	if err := sorted.validate(); err != nil {
		return nil, fmt.Errorf("writing a proof: %w", err)
	}
	body := wire.Encode((*record)(sorted))
	if len(body) > MaxBodyBytes {
		return nil, fmt.Errorf("writing a proof: it has %d bytes, at most %d are allowed", len(body), MaxBodyBytes)
	}
	v := p.version()
	raw, err := pack(v, body, flate.DefaultCompression)
	if err == nil && bomb(len(body), len(raw)) {
		raw, err = pack(v, body, flate.HuffmanOnly) // which shrinks by 8 at most
	}
	if err == nil && len(raw) > MaxProofBytes {
		err = fmt.Errorf("writing a proof: its file has %d bytes, at most %d are allowed", len(raw), MaxProofBytes)
	}
	return raw, err
}

// version returns the oldest version of the file that can hold the proof.
func (p *Proof) version() byte {
	switch {
	case p.Release == nil:
		return version
	case p.Release.Recipe < 2:
		return releaseVersion
	}
	return folderVersion
}

func bomb(bodyBytes, fileBytes int) bool {
	return bodyBytes > freeBodyBytes && bodyBytes/maxRatio > fileBytes || bodyBytes > smallBodyBytes && fileBytes <= smallProofBytes
}

func pack(version byte, body []byte, level int) ([]byte, error) {
	out := bytes.NewBuffer(binary.BigEndian.AppendUint32(append([]byte(magic), version), uint32(len(body))))
	w, err := flate.NewWriter(out, level)
	if err != nil {
		return nil, err
	}
	if _, err := w.Write(body); err != nil {
		return nil, err
	}
	if err := w.Close(); err != nil {
		return nil, err
	}
	sum := sha256.Sum256(out.Bytes())
	return append(out.Bytes(), sum[:]...), nil
}

// Decode parses a proof file. It checks the format, but does not verify the proof's content. The parts of the result
// share one buffer. Errors wrap ErrProof.
func Decode(raw []byte) (*Proof, error) {
	p := new(Proof)
	body, err := unpack(raw)
	if err == nil {
		if raw[len(magic)] != version {
			p.Release = new(Release)
		}
		r := &counted{p, freeRecords + len(raw)/recordBytes}
		err = wire.Decode(body, r)
		if r.left < 0 {
			err = fmt.Errorf("it has more builds, steps, blobs or keys than a proof of %d bytes can have", len(raw))
		}
	}
	if err == nil && raw[len(magic)] != p.version() {
		err = fmt.Errorf("its version %d does not fit its recipe", raw[len(magic)])
	}
	if err == nil {
		err = p.validate()
	}
	if err == nil && !ascending(sums(p.Blobs), wire.Compare32) {
		err = errors.New("its blobs are out of order, or one appears twice")
	}
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrProof, err)
	}
	return p, nil
}

func unpack(raw []byte) ([]byte, error) {
	end := len(raw) - sha256.Size
	switch {
	case !IsProof(raw):
		return nil, errors.New("it is not a file from gavel prove or gavel release")
	case bytes.HasPrefix(raw, []byte(converted)):
		return nil, errors.New("its line ends were converted to CRLF. Copy it again as a binary file; for Git, put `*.proof binary` in .gitattributes")
	case len(raw) > MaxProofBytes:
		return nil, fmt.Errorf("it has more than %d bytes", MaxProofBytes)
	case end < headerBytes || sha256.Sum256(raw[:end]) != Sum(raw[end:]):
		return nil, errors.New("its checksum is wrong, so it was changed or cut short")
	case raw[len(magic)] < version || raw[len(magic)] > folderVersion:
		return nil, fmt.Errorf("it has version %d, but this gavel reads versions %d to %d", raw[len(magic)], version, folderVersion)
	}
	size := binary.BigEndian.Uint32(raw[len(magic)+1:])
	if size > MaxBodyBytes || bomb(int(size), len(raw)) {
		return nil, fmt.Errorf("its %d bytes would inflate to %d bytes, which is more than the limit for a proof of that size", len(raw), size)
	}
	packed := bytes.NewReader(raw[headerBytes:end])
	r, body := flate.NewReader(packed), make([]byte, size)
	if _, err := io.ReadFull(r, body); err != nil {
		return nil, fmt.Errorf("inflating it: %w", err)
	}
	if _, err := io.ReadFull(r, make([]byte, 1)); !errors.Is(err, io.EOF) || packed.Len() > 0 {
		return nil, errors.New("its content does not have the length that its header states")
	}
	return body, nil
}

// sorted returns a copy of p with all lists in the order that the file format requires. Entries for the same build are
// merged.
func (p *Proof) sorted() *Proof {
	out := *p
	blobs := NewBlobs(p.Blobs)
	out.Blobs, out.Builds = nil, nil
	for _, sum := range wire.SortedKeys(blobs, wire.Compare32) {
		out.Blobs = append(out.Blobs, blobs[sum])
	}
	for _, b := range slices.SortedStableFunc(slices.Values(p.Builds), compareBuilds) {
		if last := len(out.Builds) - 1; last >= 0 && out.Builds[last].ID == b.ID {
			out.Builds[last].Actions = slices.Concat(out.Builds[last].Actions, b.Actions)
		} else {
			out.Builds = append(out.Builds, b)
		}
	}
	for i := range out.Builds {
		b := &out.Builds[i]
		b.Provenances, b.Actions = distinct(b.Provenances, bytes.Compare), distinct(b.Actions, compareActions)
	}
	if p.Release != nil {
		r := *p.Release
		r.Jobs, r.Images, out.Release = distinct(r.Jobs, compareJobs), distinct(r.Images, bytes.Compare), &r
		r.Manifests, r.Attached = distinct(r.Manifests, bytes.Compare), distinct(r.Attached, compareAttached)
	}
	return &out
}

func compareJobs(a, b Job) int { return strings.Compare(a.Name, b.Name) }

func compareAttached(a, b Attached) int { return strings.Compare(a.Name, b.Name) }

func compareBuilds(a, b Build) int { return wire.Compare32(a.ID, b.ID) }

func compareActions(a, b Action) int {
	return cmp.Or(cmp.Compare(a.Row, b.Row), bytes.Compare(a.Refuted, b.Refuted))
}

func distinct[T any](list []T, compare func(a, b T) int) []T {
	return slices.CompactFunc(slices.SortedStableFunc(slices.Values(list), compare), func(a, b T) bool { return compare(a, b) == 0 })
}

func ascending[T any](list []T, compare func(a, b T) int) bool {
	for i := 1; i < len(list); i++ {
		if compare(list[i-1], list[i]) >= 0 {
			return false
		}
	}
	return true
}

func sums(blobs [][]byte) []Sum {
	out := make([]Sum, len(blobs))
	for i, b := range blobs {
		out[i] = sha256.Sum256(b)
	}
	return out
}

// validate checks that p is well formed and within the size limits, and that all its lists except Blobs are sorted.
func (p *Proof) validate() error {
	if n := len(p.Commit); n != 0 && n != 40 && n != 64 || strings.Trim(p.Commit, "0123456789abcdef") != "" {
		return fmt.Errorf("its commit %.80q is not 40 or 64 lower-case hex digits", p.Commit)
	}
	if !ascending(p.Builds, compareBuilds) {
		return errors.New("its builds are out of order, or one appears twice")
	}
	if r := p.Release; r != nil && (p.File != Sum{} || len(p.Provenance) > 0 || !ascending(r.Jobs, compareJobs) || !ascending(r.Images, bytes.Compare)) {
		return errors.New("it is the proof of a release, but names one file, or its jobs or images are out of order")
	}
	if r := p.Release; r != nil && (!ascending(r.Manifests, bytes.Compare) || !ascending(r.Attached, compareAttached)) {
		return errors.New("its manifests or attached files are out of order")
	}
	steps := 0
	for i := range p.Builds {
		b := &p.Builds[i]
		steps += len(b.Actions)
		switch {
		case len(b.Actions) == 0:
			return fmt.Errorf("build %s has no step", shortid.Of(b.ID))
		case !ascending(b.Actions, compareActions) || !ascending(b.Provenances, bytes.Compare):
			return fmt.Errorf("the steps or provenances of build %s are out of order, or one appears twice", shortid.Of(b.ID))
		case len(b.Provenances) > maxProvenances:
			return fmt.Errorf("build %s has %d provenances, at most %d are allowed", shortid.Of(b.ID), len(b.Provenances), maxProvenances)
		}
		for _, a := range b.Actions {
			if a.Row < Alone || a.Row >= build.MaxRows {
				return fmt.Errorf("build %s has no row %d", shortid.Of(b.ID), a.Row)
			}
			if len(a.Answer) > build.MaxSignatureBytes || len(a.Answer) > 0 && len(a.Refuted) == 0 {
				return fmt.Errorf("build %s has a direct answer with a signature that is too long, or without the refuted result", shortid.Of(b.ID))
			}
		}
	}
	if steps > MaxSteps || len(p.Blobs) > maxBlobs {
		return fmt.Errorf("it has %d steps and %d blobs, but the limits are %d steps and %d blobs", steps, len(p.Blobs), MaxSteps, maxBlobs)
	}
	return nil
}

// record is a Proof with the encoding that is used for the body of a proof file.
type record Proof

func (r *record) Code(c *wire.Coder) { (&counted{(*Proof)(r), math.MaxInt}).Code(c) }

func codePart(c *wire.Coder, part *[]byte) { c.View(part, MaxBodyBytes) }

// counted is a Proof with a budget for its lists. left is the number of records that may still be encoded or decoded.
type counted struct {
	*Proof
	left int
}

func (r *counted) spend(c *wire.Coder, records int) {
	if r.left -= records; r.left < 0 {
		c.Refuse("too many records")
	}
}

func (r *counted) codeListed(c *wire.Coder, part *[]byte) {
	r.spend(c, 1)
	codePart(c, part)
}

func (r *counted) Code(c *wire.Coder) {
	c.Bytes32(&r.File)
	c.String(&r.Commit, maxCommitBytes)
	for _, part := range []*[]byte{&r.Genesis, &r.Status, &r.Provenance} {
		codePart(c, part)
	}
	r.spend(c, len(r.Genesis)/genesisRecordBytes)
	wire.List(c, &r.Builds, MaxSteps, func(c *wire.Coder, b *Build) {
		r.spend(c, buildRecords)
		c.Bytes32(&b.ID)
		for _, part := range []*[]byte{&b.Summary, &b.Transcript, &b.Manifest, &b.Ends} {
			codePart(c, part)
		}
		wire.List(c, &b.Provenances, maxProvenances, r.codeListed)
		wire.List(c, &b.Actions, MaxSteps, func(c *wire.Coder, a *Action) {
			codeAction(c, a)
			r.spend(c, 1+min(len(a.Refuted), refutedRecords)+len(a.Refuted)/refutedRecordBytes)
		})
	})
	wire.List(c, &r.Blobs, maxBlobs, r.codeListed)
	if r.Release != nil {
		r.Release.code(c)
	}
}

func (r *Release) code(c *wire.Coder) {
	c.U8(&r.Recipe)
	c.String(&r.Tag, maxNameBytes)
	wire.List(c, &r.Jobs, maxJobs, func(c *wire.Coder, j *Job) {
		c.String(&j.Name, maxNameBytes)
		c.Bytes32(&j.Build)
	})
	wire.List(c, &r.Images, maxJobs, codePart)
	codePart(c, &r.Run)
	if r.Recipe < 2 {
		return
	}
	wire.List(c, &r.Manifests, 2*maxJobs, codePart) // an index and a manifest for each image
	wire.List(c, &r.Attached, 2*maxJobs, func(c *wire.Coder, a *Attached) {
		c.String(&a.Name, maxNameBytes)
		c.Bytes32(&a.SHA256)
	})
}

func codeAction(c *wire.Coder, a *Action) {
	row := uint16(a.Row - Alone)
	c.U16(&row)
	if c.Decoding() {
		a.Row = int(row) + Alone
	}
	c.Bytes32(&a.Digest)
	codePart(c, &a.Refuted)
	c.Blob(&a.Answer, build.MaxSignatureBytes)
}
