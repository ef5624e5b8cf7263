package frontend

import (
	"encoding/hex"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/cas"
)

// maxInstanceBytes limits the length of an instance name, so that the name fits into a ByteStream resource name.
const maxInstanceBytes = 1024

// reservedIn returns the first path segment of name that REAPI forbids in instance names, or "".
func reservedIn(name string) string {
	reserved := cas.ReservedSegments()
	for segment := range strings.SplitSeq(name, "/") {
		if slices.Contains(reserved, segment) {
			return segment
		}
	}
	return ""
}

func checkInstance(name string) error {
	if len(name) > maxInstanceBytes {
		return status.Errorf(codes.InvalidArgument, "the instance name has %d bytes, at most %d are allowed", len(name), maxInstanceBytes)
	}
	if word := reservedIn(name); word != "" {
		return status.Errorf(codes.InvalidArgument, "the instance name %q contains %q, a reserved word of the Remote Execution API: choose another name", name, word)
	}
	return nil
}

func under(instance, name string) string {
	if instance == "" {
		return name
	}
	return instance + "/" + name
}

// named identifies an execution of an action by the client's instance name and action digest.
type named struct {
	instance string
	action   cas.Digest
	blake3   bool   // the digest is BLAKE3, as are the digests inside the action
	apart    string // a random suffix if another execution of the same action is running; otherwise empty
}

// An operation's name is [INSTANCE/]operations/[blake3/]HASH/SIZE[~APART], so any process can derive the action from it.
const operationsSegment, blake3Segment, apartMark = "operations/", "blake3/", "~"

func (n named) operation() string {
	name := n.action.String()
	if n.blake3 {
		name = blake3Segment + name
	}
	if n.apart != "" {
		name += apartMark + n.apart
	}
	return under(n.instance, operationsSegment+name)
}

func actionOf(operation string) (n named, err error) {
	instance, rest, _ := strings.Cut("/"+operation, "/"+operationsSegment)
	n.instance = strings.TrimPrefix(instance, "/")
	rest, n.blake3 = strings.CutPrefix(rest, blake3Segment)
	rest, n.apart, _ = strings.Cut(rest, apartMark)
	if n.action, err = cas.ParseDigest(rest); err != nil || n.operation() != operation || checkInstance(n.instance) != nil {
		return n, status.Errorf(codes.NotFound, "there is no operation %.100q", operation)
	}
	return n, nil
}

// stdoutSegment is part of the ByteStream name [INSTANCE/]stdout/BUILD, under which a running command's output can be read.
const stdoutSegment = "stdout/"

func stdoutOf(id [32]byte) string { return stdoutSegment + hex.EncodeToString(id[:]) }

// IsStdout reports whether a ByteStream resource name refers to a command's output. A blob of an instance called "stdout" does not count.
func IsStdout(resource string) bool {
	above := resource[:strings.LastIndex(resource, "/")+1]
	return strings.HasSuffix("/"+above, "/"+stdoutSegment) && reservedIn(above) == ""
}
