package buildevents

import "google.golang.org/protobuf/encoding/protowire"

// BazelType is the protobuf type URL of Bazel's own events in a build event stream.
const BazelType = "type.googleapis.com/build_event_stream.BuildEvent"

// The fields that lead from a PublishBuildToolEventStreamRequest to Bazel's event.
const (
	requestOrdered                                 = 4
	orderedStreamID, orderedSequence, orderedEvent = 1, 2, 3
	eventOfBazel                                   = 60
	anyType, anyValue                              = 1, 2
)

// Envelope contains the fields that could be parsed from a request of the Build Event Service.
type Envelope struct {
	StreamID []byte // encoded
	Sequence int64
	Event    []byte // Bazel's own, or its beginning; nil for other events
	Damaged  bool   // the request is cut or malformed
}

// Open parses an encoded request, which may be truncated. A truncated request still has its stream id and sequence
// number, because clients write the event after them.
func Open(request []byte) Envelope {
	ordered := message(request).partialField(requestOrdered)
	event := ordered.partialField(orderedEvent)
	own := event.partialField(eventOfBazel)
	e := Envelope{StreamID: ordered.field(orderedStreamID), Sequence: int64(ordered.number(orderedSequence))}
	if string(own.field(anyType)) == BazelType {
		e.Event = own.partialField(anyValue)
	}
	for _, m := range []message{request, ordered, event, own, e.Event} {
		e.Damaged = e.Damaged || len(m.rest()) > 0
	}
	return e
}

// rest returns the bytes that follow the last complete field of m.
func (m message) rest() message {
	for len(m) > 0 {
		_, _, length := protowire.ConsumeField(m)
		if length < 0 {
			break
		}
		m = m[length:]
	}
	return m
}

// partialField is like field, but m may be truncated. If m ends inside the requested field, it returns the field's beginning.
func (m message) partialField(number protowire.Number) message {
	rest := m.rest()
	if n, kind, tag := protowire.ConsumeTag(rest); tag > 0 && n == number && kind == protowire.BytesType {
		if _, size := protowire.ConsumeVarint(rest[tag:]); size > 0 {
			return rest[tag+size:]
		}
	}
	return m.field(number)
}
