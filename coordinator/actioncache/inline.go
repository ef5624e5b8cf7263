package actioncache

import (
	"context"
	"strconv"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
)

// maxAnswerBytes is the maximum size of a response with inlined contents. By default, gRPC clients accept 4 MiB.
const maxAnswerBytes = 4<<20 - 64<<10

// part is an output file, standard output or standard error of a result. Its content may be inlined.
type part struct {
	name   string // for a person
	raw    *[]byte
	digest **repb.Digest
}

// partsOf returns standard output, standard error, and then each output file.
func partsOf(r *repb.ActionResult) []part {
	all := []part{{"standard output", &r.StdoutRaw, &r.StdoutDigest}, {"standard error", &r.StderrRaw, &r.StderrDigest}}
	for _, f := range r.OutputFiles {
		all = append(all, part{strconv.Quote(f.Path), &f.Contents, &f.Digest})
	}
	return all
}

// inline adds the contents that a request wants inlined, if they fit and can be read. REAPI treats that wish only as a
// hint. Output streams that are already inline stay so unless the response is too large, because programs of earlier
// releases look for them only there.
func inline(ctx context.Context, from cas.Store, in *repb.GetActionResultRequest, r *repb.ActionResult) {
	const fieldBytes = 16 // for its tag, its length, and the longer length of its file
	wanted, named := []bool{in.InlineStdout, in.InlineStderr}, map[string]bool{}
	for _, path := range in.InlineOutputFiles {
		named[path] = true
	}
	for _, f := range r.OutputFiles {
		wanted = append(wanted, named[f.Path])
	}
	room := int64(maxAnswerBytes - proto.Size(r))
	for i, p := range partsOf(r) {
		d := cas.Digest{Hash: (*p.digest).GetHash(), Size: (*p.digest).GetSizeBytes()}
		switch {
		case d.Size == 0:
		case room < 0:
			room, *p.raw = room+int64(len(*p.raw)), nil
		case wanted[i] && len(*p.raw) == 0 && d.Size+fieldBytes <= room:
			if raw, err := cas.ReadAll(ctx, from, d); err == nil {
				room, *p.raw = room-d.Size-fieldBytes, raw
			}
		}
	}
}
