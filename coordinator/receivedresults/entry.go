package receivedresults

import (
	"gavel/cas"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// entry is the stored record of one result that was served before its verdict.
type entry struct {
	number         uint64 // its key; not encoded
	givenMillis    int64  // farm time
	account        build.ID
	client, action cas.Digest // the action as the client named it, and as the farm builds it
	worker         build.ID   // of a direct answer, else zero
	workerName     string
	manifest       build.Manifest
	signature      []byte

	fallen     bool   // it did not hold; otherwise it is open
	fellMillis int64  // wall time
	build      []byte // that has another result; empty if there is none
	row        int64
	verdict    string

	ordered
}

// ordered holds the last fields of an entry, which come from its Order. Data formats 8 and 9 do not have them.
type ordered struct {
	order  build.ID
	logKey []byte
}

// Code implements wire.Record.
func (o *ordered) Code(c *wire.Coder) {
	c.Bytes32(&o.order)
	c.Blob(&o.logKey, 64)
}

func (e *entry) direct() bool { return e.worker != build.ID{} }

func (e *entry) asOrder() Order { return Order{e.account, e.order, string(e.logKey)} }

// Code implements wire.Record.
func (e *entry) Code(c *wire.Coder) {
	c.I64(&e.givenMillis)
	c.Bytes32(&e.account)
	codeDigest(c, &e.client)
	codeDigest(c, &e.action)
	c.Bytes32(&e.worker)
	c.String(&e.workerName, build.MaxNameBytes)
	e.manifest.Code(c)
	c.Blob(&e.signature, 512)
	c.Bool(&e.fallen)
	c.I64(&e.fellMillis)
	c.Blob(&e.build, len(build.ID{}))
	c.I64(&e.row)
	c.String(&e.verdict, build.MaxNameBytes)
	e.ordered.Code(c)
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
