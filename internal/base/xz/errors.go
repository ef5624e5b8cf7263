package xz

import (
	"fmt"
	"strings"
)

// Fault is a reason for rejecting an .xz file. Its text may contain %d, which stands for Error.N.
type Fault string

// Malformed begins the text of every fault that breaks the format.
const Malformed = "not a well-formed xz file: "

// These faults mean that the file is malformed. Error.N is a byte position, or for UnknownCheck the kind of the
// checksum. BlockSize has no number.
const (
	Short        Fault = Malformed + "it ends too early, at byte %d"
	StreamHeader Fault = Malformed + "the header of a stream at byte %d is damaged"
	BlockHeader  Fault = Malformed + "the header of a block at byte %d is damaged"
	BlockSize    Fault = Malformed + "a size in the header of a block"
	Padding      Fault = Malformed + "padding at byte %d"
	Checksum     Fault = Malformed + "the block that ends at byte %d has another checksum"
	UnknownCheck Fault = Malformed + "it has checksums of the unknown kind %d"
	Index        Fault = Malformed + "the index at byte %d"
	Footer       Fault = Malformed + "the footer at byte %d is damaged"
)

// These faults reject files that may be well-formed. For Window, Error.N is the window's size in bytes. For Filter, it
// is the number of filters before the last one.
const (
	Filter     Fault = "it uses an xz filter that gavel does not support; compress it again with xz and no options"
	Window     Fault = "decompressing it takes %d bytes of memory, and at most 134217728 are allowed; compress it again with xz -9 or less"
	TinyBlocks Fault = "its blocks are much smaller than the memory that they ask for; compress it again with xz and no options"
)

// Error is a fault of the file. Errors of the input and of the LZMA2 decoder are returned as they are.
type Error struct {
	Fault Fault
	N     int64
	Err   error // what went wrong in reading a number, or nil
}

func (e *Error) Error() string {
	text := strings.Replace(string(e.Fault), "%d", fmt.Sprint(e.N), 1)
	if e.Err != nil {
		text += ": " + e.Err.Error()
	}
	return text
}

func (e *Error) Unwrap() error { return e.Err }
