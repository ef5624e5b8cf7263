package cas

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// ErrMalformed says that a blob or a request does not have the expected format. Sending the same data
// again will not help.
var ErrMalformed = errors.New("malformed")

// Malformed returns an error with the text of err that also wraps ErrMalformed. It returns nil for nil.
func Malformed(err error) error {
	if err == nil {
		return nil
	}
	return malformed{err}
}

type malformed struct{ error }

func (m malformed) Unwrap() []error { return []error{m.error, ErrMalformed} }

// Unmarshal decodes a client's message. It refuses a message with more than MaxListItems list items.
// Errors wrap ErrMalformed.
func Unmarshal(raw []byte, m proto.Message) error {
	if err := CheckItems(raw, m); err != nil {
		return err
	}
	return Malformed(proto.Unmarshal(raw, m))
}

// CheckItems returns an error if raw, an encoded message of m's type, has more than MaxListItems list
// items in total.
func CheckItems(raw []byte, m proto.Message) error {
	if len(raw) > 2*MaxListItems && CountItems(raw, m) > MaxListItems { // each item takes at least two bytes, so a shorter message need not be counted
		return Malformed(fmt.Errorf("%w: its lists have more than %d items", ErrTooLarge, MaxListItems))
	}
	return nil
}

// CountItems counts the list items in raw, an encoded message of m's type. It stops at the first byte that
// cannot be decoded, and allocates nothing. A limit on the encoded size alone does not protect memory,
// because an empty item takes two bytes when encoded and about a hundred when decoded.
func CountItems(raw []byte, m proto.Message) int64 {
	return countItems(raw, m.ProtoReflect().Descriptor().Fields())
}

func countItems(raw []byte, fields protoreflect.FieldDescriptors) (n int64) {
	for len(raw) > 0 {
		number, kind, tag := protowire.ConsumeTag(raw)
		if tag < 0 {
			break
		}
		size := protowire.ConsumeFieldValue(number, kind, raw[tag:])
		if size < 0 {
			break
		}
		if f := fields.ByNumber(number); f != nil && kind == protowire.BytesType {
			if f.Cardinality() == protoreflect.Repeated {
				n++
			}
			if inner := f.Message(); inner != nil {
				value, _ := protowire.ConsumeBytes(raw[tag:])
				n += countItems(value, inner.Fields())
			}
		}
		raw = raw[tag+size:]
	}
	return n
}
