package logarchive

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"errors"
	"testing"

	"github.com/klauspost/compress/zstd"

	"gavel/raftfsm/wire"
)

// decode reads a whole bundle, and returns how many bytes its files have.
func decode(t *testing.T, raw []byte) (plainBytes int, err error) {
	r := bytes.NewReader(raw)
	end, err := readTrailer(r, r.Size())
	if err != nil {
		return 0, err
	}
	x, err := readIndex(r, r.Size(), end)
	if err != nil {
		return 0, err
	}
	if x.bytes > r.Size() {
		return 0, ErrDamaged // as Dir.open says
	}
	for i := range x.blocks {
		b := &x.blocks[i]
		stored := raw[b.offset:][:b.stored]
		b.sum = sha256.Sum256(stored) // a forger can compute it
		plain, err := b.unpack(stored)
		if err != nil {
			return 0, err
		}
		for _, f := range b.files {
			if at := x.places[f.name]; len(plain[at.from:at.to]) != int(f.size) {
				t.Errorf("%s does not have %d bytes", f.name, f.size)
			}
		}
		plainBytes += len(plain)
	}
	return plainBytes, nil
}

// forge gives any blocks and index a right trailer.
func forge(blocks, index []byte) []byte {
	tail := binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(bytes.Clone(index), uint32(len(index))), 1)
	sum := sha256.Sum256(tail)
	return bytes.Join([][]byte{blocks, tail, sum[:], []byte(magic)}, nil)
}

func FuzzBundle(f *testing.F) {
	var out bytes.Buffer
	w, err := newWriter(&out)
	check(f, errors.Join(err, some(1).fill(w.add), w.flush(), w.add("vsa/a", []byte("as it is")), w.flush()))
	f.Add(out.Bytes(), wire.Encode(&w.index))
	f.Add(forge(out.Bytes(), wire.Encode(&w.index)), []byte{})
	f.Fuzz(func(t *testing.T, blocks, index []byte) {
		for _, raw := range [][]byte{blocks, forge(blocks, index)} {
			if n, err := decode(t, raw); err != nil && !errors.Is(err, ErrDamaged) || n > maxRatio*len(raw) {
				t.Errorf("%d bytes of %d: %v", n, len(raw), err)
			}
		}
	})
}

func FuzzNames(f *testing.F) {
	one := recordOf("epoch/1", 3)
	f.Add(encodeNames([]record{one}), one[0])
	f.Fuzz(func(t *testing.T, raw []byte, shard byte) {
		if all, err := readShard(bytes.NewReader(raw), int(shard)); err != nil && !errors.Is(err, ErrDamaged) || len(all)*nameBytes > len(raw) {
			t.Errorf("%d records of %d bytes: %v", len(all), len(raw), err)
		}
	})
}

func TestBombsAreRefused(t *testing.T) {
	e, err := zstd.NewWriter(nil, zstd.WithEncoderConcurrency(1))
	check(t, err)
	zeros, fair := e.EncodeAll(fold(make([]byte, 4*blockBytes)), nil), e.EncodeAll(fold(bytes.Repeat(noise(blockBytes/32), 64)), nil)
	bundle := func(stored []byte, files ...file) []byte {
		return forge(stored, wire.Encode(&index{blocks: []block{{stored: uint32(len(stored)), files: files}}}))
	}
	if n, err := decode(t, bundle(fair, file{"epoch/1", 2 * blockBytes})); n != 2*blockBytes || err != nil {
		t.Fatalf("a fair bundle: %d bytes, %v", n, err)
	}
	for what, raw := range map[string][]byte{
		"grows too much":         bundle(zeros, file{"epoch/1", 4 * blockBytes}),
		"more than it says":      bundle(zeros, file{"epoch/1", uint32(2 * len(zeros))}),
		"less than it says":      bundle(fair, file{"epoch/1", 2*blockBytes + 1}),
		"several large files":    bundle(fair, file{"epoch/1", blockBytes}, file{"epoch/2", blockBytes}),
		"a name twice":           bundle([]byte("ab"), file{"epoch/1", 1}, file{"epoch/1", 1}),
		"a name outside":         bundle([]byte("a"), file{"epoch/../../a", 1}),
		"a name of the tile log": bundle([]byte("a"), file{"tile/0/000", 1}),
	} {
		if _, err := decode(t, raw); !errors.Is(err, ErrDamaged) {
			t.Errorf("%s: %v", what, err)
		}
	}
}
