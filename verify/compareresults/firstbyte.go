package compareresults

import (
	"bytes"
	"errors"
	"fmt"
	"io"
)

// End takes the place of a byte in a ByteDifference if the file has already ended at that offset.
const End = -1

// ByteDifference is the first difference between two files. A and B are the files' bytes at Offset, which counts from
// 0. Each is a value from 0 to 255, or End.
type ByteDifference struct {
	Offset int64
	A, B   int
}

// FirstDifference reads two files block by block up to the first difference. It returns nil if
// they are equal. It needs constant memory.
func FirstDifference(a, b io.Reader) (*ByteDifference, error) {
	left, right := make([]byte, readBytes), make([]byte, readBytes)
	for offset := int64(0); ; {
		x, endA, errA := readBlock(a, left)
		y, endB, errB := readBlock(b, right)
		if !bytes.Equal(x, y) {
			n := commonPrefix(x, y)
			// If a reader failed, its file may have more bytes, so this is not the file's end.
			if n < len(x) && n < len(y) || n == len(x) && endA || n == len(y) && endB {
				return &ByteDifference{Offset: offset + int64(n), A: at(x, n), B: at(y, n)}, nil
			}
		}
		if err := errors.Join(errA, errB); err != nil {
			return nil, fmt.Errorf("comparing files from byte %d: %w", offset, err)
		}
		if endA && endB {
			return nil, nil
		}
		offset += int64(len(x))
	}
}

// readBlock reads until buf is full or r ends. end is true only for io.EOF, because a truncated
// download ends with io.ErrUnexpectedEOF.
func readBlock(r io.Reader, buf []byte) (got []byte, end bool, err error) {
	for len(got) < len(buf) && err == nil {
		var n int
		n, err = r.Read(buf[len(got):])
		got = buf[:len(got)+n]
	}
	if err == io.EOF {
		return got, true, nil
	}
	return got, false, err
}

func commonPrefix(a, b []byte) int {
	n := 0
	for n < len(a) && n < len(b) && a[n] == b[n] {
		n++
	}
	return n
}

func at(b []byte, i int) int {
	if i < len(b) {
		return int(b[i])
	}
	return End
}
