package assured

import (
	"context"
	"strings"

	"google.golang.org/grpc/metadata"

	"gavel/cas"
)

// Origin says for whom a proxy calls the action cache. A client and the proxy's own Execute use the same methods, and
// only a client may give or get an unverified upload.
type Origin uint8

const (
	// Unnamed is a caller that does not say, such as a proxy of an earlier release.
	Unnamed Origin = iota
	// Client is a client of the proxy, whose call is passed on.
	Client
	// Execute is the proxy's pipeline, which looks for the farm's results and offers them.
	Execute
)

// originHeader is "client", or "execute" with the action's name by BLAKE3 after a space if its client has that.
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

// OriginOf returns the origin of an incoming call, and the name that AsExecute was given.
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
