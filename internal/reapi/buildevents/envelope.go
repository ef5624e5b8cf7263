package buildevents

import "google.golang.org/protobuf/encoding/protowire"

// BazelType names Bazel's own events in a stream.
const BazelType = "type.googleapis.com/build_event_stream.BuildEvent"

// The fields that lead from a PublishBuildToolEventStreamRequest to Bazel's event.
const (
	requestOrdered                                 = 4
	orderedStreamID, orderedSequence, orderedEvent = 1, 2, 3
	eventOfBazel                                   = 60
	anyType, anyValue                              = 1, 2
)

// Envelope is what a request of the Build Event Service has, as far as it can be read.
type Envelope struct {
	StreamID []byte // encoded
	Sequence int64
	Event    []byte // Bazel's own, or its beginning; nil for other events
	Damaged  bool   // the request is cut or malformed
}

// Open reads an encoded request, or its beginning. Clients write the event after its numbers.
func Open(request []byte) Envelope {
	ordered := message(request).begun(requestOrdered)
	event := ordered.begun(orderedEvent)
	own := event.begun(eventOfBazel)
	e := Envelope{StreamID: ordered.field(orderedStreamID), Sequence: int64(ordered.number(orderedSequence))}
	if string(own.field(anyType)) == BazelType {
		e.Event = own.begun(anyValue)
	}
	for _, m := range []message{request, ordered, event, own, e.Event} {
		e.Damaged = e.Damaged || len(m.rest()) > 0
	}
	return e
}

// rest returns what follows the whole fields of a message.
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

// begun is field for a message that may be cut. It also returns the beginning of the field in which the message ends.
func (m message) begun(number protowire.Number) message {
	rest := m.rest()
	if n, kind, tag := protowire.ConsumeTag(rest); tag > 0 && n == number && kind == protowire.BytesType {
		if _, size := protowire.ConsumeVarint(rest[tag:]); size > 0 {
			return rest[tag+size:]
		}
	}
	return m.field(number)
}
