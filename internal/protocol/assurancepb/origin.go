package assurancepb

import (
	"context"
	"strings"

	"google.golang.org/grpc/metadata"

	"gavel/cas"
)

// Origin tells the action cache who is behind a call from a proxy: a client of the proxy, or the proxy's own code that
// executes actions. Both use the same methods. The cache must tell them apart, because only a client may store or
// receive a result that was uploaded and is not verified.
type Origin uint8

const (
	// Unnamed is the origin of a call that states none.
	Unnamed Origin = iota
	// Client is the origin of calls that the proxy forwards for one of its clients.
	Client
	// Execute is the origin of calls from the proxy's own pipeline, which looks up the farm's results and offers them to
	// the cache.
	Execute
)

// originHeader is the gRPC header that carries a call's Origin, as "client" or "execute". If the proxy's client uses
// BLAKE3, "execute" is followed by a space and the action's BLAKE3 digest.
const originHeader = "gavel-origin"

// AsClient returns a context whose calls have the origin Client.
func AsClient(ctx context.Context) context.Context {
	return metadata.AppendToOutgoingContext(ctx, originHeader, "client")
}

// AsExecute returns a context whose calls have the origin Execute. blake3 is the client's own name of the action, or zero.
func AsExecute(ctx context.Context, blake3 cas.Digest) context.Context {
	said := "execute"
	if blake3 != (cas.Digest{}) {
		said += " " + blake3.String()
	}
	return metadata.AppendToOutgoingContext(ctx, originHeader, said)
}

// OriginOf returns who is behind an incoming call from a proxy: a client, or the proxy's own code that executes
// actions. It also returns the action's BLAKE3 digest, if the proxy passed one to AsExecute.
func OriginOf(ctx context.Context) (_ Origin, blake3 string) {
	said := metadata.ValueFromIncomingContext(ctx, originHeader)
	if len(said) != 1 {
		return Unnamed, ""
	}
	switch word, name, _ := strings.Cut(said[0], " "); word {
	case "client":
		return Client, ""
	case "execute":
		return Execute, name
	}
	return Unnamed, ""
}
