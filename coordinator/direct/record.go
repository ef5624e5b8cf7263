package direct

import (
	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// record is what the book has about one answer.
type record struct {
	number         uint64 // its key; not encoded
	givenMillis    int64  // farm time
	account        build.ID
	client, action cas.Digest // the action as the client named it, and as the farm builds it
	worker         build.ID
	workerName     string
	manifest       build.Manifest
	signature      []byte

	fallen     bool   // it did not hold; otherwise it is open
	fellMillis int64  // wall time
	build      []byte // that has another result; empty if there is none
	row        int64
	verdict    string
}

// Code implements wire.Record.
func (r *record) Code(c *wire.Coder) {
	c.I64(&r.givenMillis)
	c.Bytes32(&r.account)
	codeDigest(c, &r.client)
	codeDigest(c, &r.action)
	c.Bytes32(&r.worker)
	c.String(&r.workerName, build.MaxNameBytes)
	r.manifest.Code(c)
	c.Blob(&r.signature, 512)
	c.Bool(&r.fallen)
	c.I64(&r.fellMillis)
	c.Blob(&r.build, len(build.ID{}))
	c.I64(&r.row)
	c.String(&r.verdict, build.MaxNameBytes)
}

func codeDigest(c *wire.Coder, d *cas.Digest) {
	var sum [32]byte
	if !c.Decoding() {
		sum = d.Sum()
	}
	c.Bytes32(&sum)
	c.I64(&d.Size)
	if c.Decoding() {
		*d = cas.OfSum(sum, d.Size)
	}
}
