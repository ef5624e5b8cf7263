package cas

import (
	"errors"
	"fmt"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
)

// ErrMalformed says that a blob or a request does not have the form that its place asks for.
// Sending the same again will not help.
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

// Unmarshal decodes a client's message, unless its lists have more than MaxListItems items. Errors
// wrap ErrMalformed.
func Unmarshal(raw []byte, m proto.Message) error {
	if err := CheckItems(raw, m); err != nil {
		return err
	}
	return Malformed(proto.Unmarshal(raw, m))
}

// CheckItems returns an error if the lists of an encoded message of m's type have more than
// MaxListItems items.
func CheckItems(raw []byte, m proto.Message) error {
	if len(raw) > 2*MaxListItems && CountItems(raw, m) > MaxListItems { // an item takes two bytes or more
		return Malformed(fmt.Errorf("%w: its lists have more than %d items", ErrTooLarge, MaxListItems))
	}
	return nil
}

// CountItems counts the items in all lists of an encoded message of m's type, up to the first byte
// that cannot be decoded. It allocates nothing. An empty item takes two bytes encoded and a hundred
// decoded, so a limit on bytes alone does not protect the memory.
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
