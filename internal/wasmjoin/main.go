// Wasmjoin copies a WebAssembly module from standard input to standard output, and joins its data segments into one.
// Go's linker writes 100,000 segments to leave out zeros, and their addresses take 180 kB more after gzip than the
// zeros do. Wasmjoin changes no other section, and the program starts with the same memory.
package main

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"os"
)

const (
	header      = "\x00asm\x01\x00\x00\x00"
	sectionData = 11
	// A segment is segmentStart, its address, opEnd and its bytes. segmentStart means memory 0, and i32.const.
	segmentStart = "\x00\x41"
	opEnd        = "\x0b"
	// maxDataBytes is four times what the checker has.
	maxDataBytes = 32 << 20
)

var errForm = errors.New("the input is not a WebAssembly module as Go's linker writes it")

func main() {
	module, err := io.ReadAll(os.Stdin)
	if err == nil {
		module, err = join(module)
	}
	if err == nil {
		_, err = os.Stdout.Write(module)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, "joining data segments:", err)
		os.Exit(1)
	}
}

func join(module []byte) ([]byte, error) {
	r, out := &reader{rest: module}, []byte(header)
	for r.expect(header); !r.bad && len(r.rest) > 0; {
		id := r.number()
		section := r.sized()
		if id == sectionData {
			memory, err := load(section)
			if err != nil {
				return nil, err
			}
			section = appendSized([]byte("\x01"+segmentStart+"\x00"+opEnd), memory)
		}
		out = appendSized(binary.AppendUvarint(out, id), section)
	}
	if r.bad {
		return nil, errForm
	}
	return out, nil
}

// load returns the memory that a data section describes.
func load(section []byte) (memory []byte, _ error) {
	r := &reader{rest: section}
	for n := r.number(); n > 0 && !r.bad; n-- {
		r.expect(segmentStart)
		address := r.number()
		r.expect(opEnd)
		data := r.sized()
		if address > maxDataBytes {
			return nil, fmt.Errorf("a segment has the address %d, but the limit is %d", address, maxDataBytes)
		}
		memory = append(memory, make([]byte, max(0, int(address)+len(data)-len(memory)))...)
		copy(memory[address:], data)
	}
	if r.bad || len(r.rest) > 0 {
		return nil, errForm
	}
	return memory, nil
}

func appendSized(to, data []byte) []byte {
	return append(binary.AppendUvarint(to, uint64(len(data))), data...)
}

// reader reads a part of a module. After an error, bad stays true.
type reader struct {
	rest []byte
	bad  bool
}

func (r *reader) expect(text string) {
	rest, found := bytes.CutPrefix(r.rest, []byte(text))
	r.rest, r.bad = rest, r.bad || !found
}

func (r *reader) number() uint64 {
	value, n := binary.Uvarint(r.rest)
	r.rest, r.bad = r.rest[max(n, 0):], r.bad || n <= 0
	return value
}

func (r *reader) sized() (data []byte) {
	if n := r.number(); n > uint64(len(r.rest)) {
		r.bad = true
	} else {
		data, r.rest = r.rest[:n], r.rest[n:]
	}
	return data
}
