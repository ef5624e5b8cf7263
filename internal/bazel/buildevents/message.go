package buildevents

import (
	"iter"

	"google.golang.org/protobuf/encoding/protowire"
)

// message is an encoded protobuf message, or the bytes of a string field. Its methods stop reading at the first
// malformed field.
type message []byte

// values yields the encoded values of a field.
func (m message) values(number protowire.Number, kind protowire.Type) iter.Seq[[]byte] {
	return func(yield func([]byte) bool) {
		for rest := m; len(rest) > 0; {
			n, t, length := protowire.ConsumeField(rest)
			if length < 0 {
				return
			}
			_, _, tag := protowire.ConsumeTag(rest)
			if n == number && t == kind && !yield(rest[tag:length]) {
				return
			}
			rest = rest[length:]
		}
	}
}

// fields yields the messages or strings of a repeated field.
func (m message) fields(number protowire.Number) iter.Seq[message] {
	return func(yield func(message) bool) {
		for raw := range m.values(number, protowire.BytesType) {
			if value, _ := protowire.ConsumeBytes(raw); !yield(value) {
				return
			}
		}
	}
}

// field returns a message or a string. It is nil only if the field is absent.
func (m message) field(number protowire.Number) (last message) {
	for value := range m.fields(number) {
		last = value
	}
	return last
}

// number returns an integer, an enum or a bool. It is 0 if the field is absent.
func (m message) number(number protowire.Number) (last uint64) {
	for raw := range m.values(number, protowire.VarintType) {
		last, _ = protowire.ConsumeVarint(raw)
	}
	return last
}
