package lineage

import (
	"bytes"
	"compress/flate"
	"crypto/sha256"
	"encoding/binary"

	"gavel/raftfsm/wire"
)

// Body returns the body of a proof as it stands, neither sorted nor validated.
func Body(p *Proof) []byte { return wire.Encode((*record)(p)) }

// Smallest returns the smallest file that a reader inflates to a body. Empty blocks pad it to the allowed ratio.
func Smallest(of *Proof, body []byte) []byte {
	out := bytes.NewBuffer(binary.BigEndian.AppendUint32(append([]byte(magic), of.version()), uint32(len(body))))
	w, _ := flate.NewWriter(out, 2)
	for _, _ = w.Write(body); bomb(len(body), out.Len()); {
		_ = w.Flush()
	}
	_ = w.Close()
	sum := sha256.Sum256(out.Bytes())
	return append(out.Bytes(), sum[:]...)
}

// ReadCommand parses a command.
func ReadCommand(raw []byte) error { return new(Recipe).readCommand(raw) }
