package actioncache

import (
	"bytes"
	"errors"

	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// entry is a row of the cache, in the format that earlier releases also read. Its result names a build, and that
// build's record says how well the result was verified.
type entry struct {
	Owner    build.ID
	Verified bool   // accounts of other teams may get it
	Result   []byte // repb.ActionResult, or see wrapped
	Blobs    []blob // of the outputs, in directories too
}

// Code is the canonical encoding.
func (e *entry) Code(c *wire.Coder) {
	c.Bytes32(&e.Owner)
	c.Bool(&e.Verified)
	c.Blob(&e.Result, maxResultBytes)
	wire.Records(c, &e.Blobs, maxBlobs)
}

const (
	// maxResultBytes bounds a result: a hundred thousand outputs.
	maxResultBytes = 16 << 20
	maxBlobs       = 2 * build.MaxOutputs
)

type blob struct {
	Sum  build.ID
	Size uint64
}

// Code is the canonical encoding.
func (b *blob) Code(c *wire.Coder) { c.Bytes32(&b.Sum); c.U64(&b.Size) }

func digestsOf(blobs []blob) (ds []cas.Digest) {
	for _, b := range blobs {
		ds = append(ds, cas.OfSum(b.Sum, int64(b.Size)))
	}
	return ds
}

// wrapped encodes a record for storage in entry.Result. The encoding starts with a zero byte, which no protobuf message
// does. So a coordinator of an earlier release still mirrors the entry, but never serves it.
func wrapped(r wire.Record) []byte { return wire.Append([]byte{0}, r) }

var errNotWrapped = errors.New("the cache entry's result lacks its prefix byte")

// unwrap decodes the record in e.Result into r. It returns errNotWrapped if the function wrapped did not encode that
// field.
func (e *entry) unwrap(r wire.Record) error {
	raw, ok := bytes.CutPrefix(e.Result, []byte{0})
	if !ok {
		return errNotWrapped
	}
	return wire.Decode(raw, r)
}

// kept is a cached result that the farm built, as opposed to one that a client uploaded.
type kept struct {
	author
	Result  []byte // repb.ActionResult
	Streams []blob // of standard output and standard error
	Test    bool
	resolvedPlatform
}

// resolvedPlatform holds an action's platform properties and what they meant when the action's result was stored. The
// meaning is a route, which names the image, the pool and the type of machine for the action.
type resolvedPlatform struct {
	Platform []byte // repb.Platform, as the client wrote it
	route           // what it meant; zero if that is not known, as when a release has translated the action
}

// Code is the canonical encoding.
func (p *resolvedPlatform) Code(c *wire.Coder) {
	c.Blob(&p.Platform, maxResultBytes)
	for _, text := range []*string{&p.Root, &p.Pool, &p.Kind, &p.Silo} {
		c.String(text, maxResultBytes)
	}
}

// route says where an action runs: in which image (Root), in which pool, on which kind of machine, and in which
// namespace of the cache (Silo). The fields are copied from an action.Place.
type route struct{ Root, Pool, Kind, Silo string }

// Code is the canonical encoding.
func (k *kept) Code(c *wire.Coder) {
	k.author.Code(c)
	c.Blob(&k.Result, maxResultBytes)
	wire.Records(c, &k.Streams, maxBlobs)
	c.Bool(&k.Test)
	k.resolvedPlatform.Code(c)
}

// kept decodes the farm-built result that an entry holds.
func (e *entry) kept() (*kept, error) {
	k := new(kept)
	if err := e.unwrap(k); !errors.Is(err, errNotWrapped) {
		return k, err
	}
	return &kept{author: author{Owner: e.Owner}, Result: e.Result}, nil
}
