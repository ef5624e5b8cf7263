package bazelcall

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"os"

	"github.com/google/uuid"
	"google.golang.org/grpc"

	"gavel/internal/bazel/buildevents"
)

// fileSetEvent begins an event that only lists files. Such events are most of a large file, and no page shows them.
var fileSetEvent = []byte(`{"id":{"namedSet":`)

// follower remembers how much of the file is published.
type follower struct {
	conn    grpc.ClientConnInterface
	started func(invocation string)

	first  []byte // the file's first line, which has the id of its invocation
	offset int64  // of the first line that is not read
	stream *stream
}

// read publishes the whole lines that a file has gained, and closes the file. The file may be nil.
func (f *follower) read(ctx context.Context, file *os.File) {
	if file == nil {
		return
	}
	defer file.Close()
	head := make([]byte, len(f.first))
	if _, err := file.ReadAt(head, 0); err != nil || !bytes.Equal(head, f.first) { // Bazel has started again
		f.finish()
	}
	if _, err := file.Seek(f.offset, io.SeekStart); err != nil {
		return
	}
	for lines := bufio.NewReader(file); ctx.Err() == nil; {
		line, err := lines.ReadBytes('\n')
		if err != nil { // Bazel has not written the rest of the line yet
			return
		}
		if f.offset == 0 {
			f.first = line
		}
		f.offset += int64(len(line))
		f.publish(ctx, line)
	}
}

func (f *follower) publish(ctx context.Context, line []byte) {
	if bytes.HasPrefix(line, fileSetEvent) {
		return
	}
	event, invocation, err := buildevents.FromJSON(line)
	if f.stream == nil && uuid.Validate(invocation) == nil {
		f.stream = openStream(ctx, f.conn, invocation)
		f.started(invocation)
	}
	switch {
	case f.stream == nil:
	case err != nil:
		f.stream.send(damaged)
	case event != nil:
		f.stream.send(event)
	}
}

// finish ends the page of the current invocation, and forgets its file.
func (f *follower) finish() {
	if f.stream != nil {
		f.stream.close()
	}
	f.stream = nil
	f.first = nil
	f.offset = 0
}
