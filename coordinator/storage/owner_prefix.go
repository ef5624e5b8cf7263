package storage

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"sync"
	"sync/atomic"

	"gavel/internal/base/shortid"
)

// Ownership says which of a prefix's expired blobs a farm may remove. Its values appear in gavel store status --json.
type Ownership string

const (
	// Sole means that the prefix is this farm's alone, so every expired blob may go.
	Sole Ownership = "sole"
	// Unconfirmed means that the prefix had blobs before it had a mark. A farm of an earlier release may use it too, so
	// only the blobs that this farm knows may go.
	Unconfirmed Ownership = "unconfirmed"
	// Shared means that two farms have used the prefix. Neither removes a blob.
	Shared Ownership = "shared"
	// Unclaimed means that this farm was recovered since the prefix was marked, or that the mark is damaged. The farm
	// that was backed up may still run, so this one removes no blob.
	Unclaimed Ownership = "unclaimed"
)

// OwnerStatus is the result of reading a prefix's mark.
type OwnerStatus struct {
	Ownership Ownership
	// Warning says why expired blobs stay, and what the admin can do. It is empty for Sole.
	Warning string
}

// Objects is a bucket's prefix, as s3.Open returns it.
type Objects interface {
	PutFile(ctx context.Context, name string, content io.Reader, size int64) error
	// ReadFile returns an error that wraps fs.ErrNotExist for an absent object.
	ReadFile(ctx context.Context, name string, offset, n int64) ([]byte, error)
	HasBlobs(ctx context.Context) (bool, error)
}

// PrefixConfig holds the arguments of NewPrefix.
type PrefixConfig struct {
	Objects Objects
	// Place names the prefix, as in s3://builds/farm.
	Place string
	Farm  [32]byte
	// Recovery returns the id of the farm's last recovery, or the zero id.
	Recovery func() [32]byte
	Use      *Use
}

// Prefix reads and writes the mark of a bucket's prefix. It is safe for concurrent use.
//
// S3 has no lock, so two new farms can mark an empty prefix at the same moment. The farm whose mark was overwritten
// then finds a foreign mark on a prefix that it has used, and both farms are Shared before either sweeps an old blob.
type Prefix struct {
	PrefixConfig
	changing sync.Mutex // is held from reading the mark until it is written
	last     atomic.Pointer[OwnerStatus]
}

// NewPrefix returns a Prefix. It sends no request.
func NewPrefix(c PrefixConfig) *Prefix { return &Prefix{PrefixConfig: c} }

// Last returns the result of the last Check that has succeeded, or the zero Status.
func (p *Prefix) Last() OwnerStatus {
	if last := p.last.Load(); last != nil {
		return *last
	}
	return OwnerStatus{}
}

// Admit returns nil if the farm may write blobs below the prefix. It sends no request once the farm has used the prefix.
func (p *Prefix) Admit(ctx context.Context) error {
	if p.Use.place() == p.Place {
		return nil
	}
	_, err := p.Check(ctx)
	return err
}

// Check reads the mark, and writes one if the farm may own the prefix unasked. The error wraps ErrRefused if the farm
// must not use the prefix at all.
func (p *Prefix) Check(ctx context.Context) (OwnerStatus, error) {
	p.changing.Lock()
	defer p.changing.Unlock()
	status, err := p.check(ctx)
	if err == nil {
		err = p.Use.record(p.Place)
	}
	if err != nil {
		return OwnerStatus{}, err
	}
	p.last.Store(&status)
	return status, nil
}

func (p *Prefix) check(ctx context.Context) (OwnerStatus, error) {
	m, err := p.read(ctx)
	if m == nil && err == nil {
		m, err = p.markUnmarked(ctx)
	}
	used := p.Use.place() == p.Place
	switch {
	case errors.Is(err, errDamaged) && !used:
		return OwnerStatus{}, refuseFilled(p.Place, "prefix")
	case errors.Is(err, errDamaged):
		return p.status(Unclaimed, "no expired blob is removed from %s, because its object "+MarkName+" is damaged. If no other farm uses that prefix"), nil
	case err != nil:
		return OwnerStatus{}, err
	case m == nil || m.Farm == idText(p.Farm):
		return p.statusOfOwn(m), nil
	case !used:
		return OwnerStatus{}, refuseMarked(p.Place, "prefix", m)
	}
	if m.SharedWith == "" { // the owner cannot see this farm in any other way
		m.SharedWith = idText(p.Farm)
		err = p.write(ctx, *m)
	}
	return p.sharedWith(m.Farm), err
}

// markUnmarked writes the first mark, and returns the mark that the prefix has then. A recovered farm writes none.
func (p *Prefix) markUnmarked(ctx context.Context) (*mark, error) {
	if p.Recovery() != [32]byte{} {
		return nil, nil
	}
	filled, err := p.Objects.HasBlobs(ctx)
	if err != nil {
		return nil, err
	}
	// Another coordinator of this farm may have marked the prefix meanwhile, and then written the blobs.
	if m, err := p.read(ctx); m != nil || err != nil {
		return m, err
	}
	if filled && p.Use.place() == "" {
		return nil, refuseFilled(p.Place, "prefix")
	}
	m := mark{Farm: idText(p.Farm), Sole: !filled}
	return &m, p.write(ctx, m)
}

// statusOfOwn returns the status for a mark with this farm's id, or for no mark.
func (p *Prefix) statusOfOwn(m *mark) OwnerStatus {
	switch {
	case m == nil || m.Recovery != idText(p.Recovery()):
		return p.status(Unclaimed, "no expired blob is removed from %s, because another copy of this farm, such as the one that was backed up, may need it. Leave that so after a restore for practice. When every other copy has stopped for good")
	case m.SharedWith != "":
		return p.sharedWith(m.SharedWith)
	case !m.Sole:
		return p.status(Unconfirmed, "expired blobs that this farm does not know stay in %s, because another farm may have written them. If no other farm uses that prefix")
	}
	return OwnerStatus{Ownership: Sole}
}

func (p *Prefix) sharedWith(farm string) OwnerStatus {
	return p.status(Shared, "no expired blob is removed from %s, because the farm "+shortid.OfHex(farm)+" uses that prefix too. When that farm has left it for good")
}

// status completes a warning, whose verb %s stands for the prefix, with the command that ends it.
func (p *Prefix) status(o Ownership, warning string) OwnerStatus {
	return OwnerStatus{Ownership: o, Warning: fmt.Sprintf(warning, p.Place) + ", the admin runs gavel store gc --claim. That removes all expired blobs there, whoever wrote them"}
}

// Claim makes the farm the sole owner of the prefix, whatever the mark says. Only the admin may ask for that.
func (p *Prefix) Claim(ctx context.Context) error {
	if err := p.Admit(ctx); err != nil {
		return err
	}
	p.changing.Lock()
	defer p.changing.Unlock()
	return p.write(ctx, mark{Farm: idText(p.Farm), Recovery: idText(p.Recovery()), Sole: true})
}

// read returns nil if the prefix has no mark.
func (p *Prefix) read(ctx context.Context) (*mark, error) {
	raw, err := p.Objects.ReadFile(ctx, MarkName, 0, maxMarkBytes)
	if errors.Is(err, fs.ErrNotExist) {
		return nil, nil
	}
	if err != nil {
		return nil, fmt.Errorf("reading the owner of %s: %w", p.Place, err)
	}
	return decodeMark(raw)
}

func (p *Prefix) write(ctx context.Context, m mark) error {
	raw := m.encode()
	if err := p.Objects.PutFile(ctx, MarkName, bytes.NewReader(raw), int64(len(raw))); err != nil {
		return fmt.Errorf("recording the owner of %s: %w", p.Place, err)
	}
	return nil
}
