package bazelcall

import (
	"bufio"
	"bytes"
	"context"
	"io"
	"os"
	"uuid"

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
	if f.hasRestarted(file) {
		f.finish()
	}
	if _, err := file.Seek(f.offset, io.SeekStart); err != nil {
		return
	}
	for lines := bufio.NewReaderSize(oneInvocation{f, file}, readBytes); ctx.Err() == nil; {
		line, err := lines.ReadBytes('\n')
		if err != nil { // Bazel has not written the rest of the line yet, or has started again
			return
		}
		if f.offset == 0 {
			f.first = line
		}
		f.offset += int64(len(line))
		f.publish(ctx, line)
	}
}

// hasRestarted reports whether Bazel has started again, so that the file belongs to another invocation.
func (f *follower) hasRestarted(file *os.File) bool {
	head := make([]byte, len(f.first))
	_, err := file.ReadAt(head, 0)
	return err != nil || !bytes.Equal(head, f.first)
}

// readBytes is the size of one read. Each is followed by a read of the first line.
const readBytes = 64 << 10

// oneInvocation reads a file only as long as it belongs to the follower's invocation. Bazel may empty the file and
// write it anew between two reads.
type oneInvocation struct {
	*follower
	file *os.File
}

func (r oneInvocation) Read(p []byte) (int, error) {
	n, err := r.file.Read(p)
	if r.hasRestarted(r.file) {
		return 0, io.EOF
	}
	return n, err
}

func (f *follower) publish(ctx context.Context, line []byte) {
	if bytes.HasPrefix(line, fileSetEvent) {
		return
	}
	event, invocation, err := buildevents.FromJSON(line)
	if _, invalid := uuid.Parse(invocation); f.stream == nil && invalid == nil {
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
