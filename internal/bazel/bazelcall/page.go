package bazelcall

import (
	"context"
	"os"
	"path/filepath"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
)

// This file gives a run of gavel bazel its web page. It follows the file of events that Bazel writes, and sends the
// events to gavel's proxy, as Bazel does with --bes_backend. So that flag stays free for the user's own service. It
// never fails a build and never makes Bazel wait: after an error the page only lacks the remaining events.

const (
	// readPause is the time between two reads of the file. Bazel flushes it four times a second.
	readPause = 100 * time.Millisecond
	// closeTimeout limits how long Close waits for a farm that is slow to take the last events.
	closeTimeout = time.Second
)

// PagePublisher publishes the events of one run of Bazel. If Bazel starts again before End, that attempt gets a page too.
type PagePublisher struct {
	file   string
	last   chan *os.File // gets the file as End has found it, or nil
	done   chan struct{} // closed when the last events are sent
	cancel context.CancelFunc
}

// StartPage begins to follow a file of --build_event_json_file, which need not exist yet. proxy is the address of the Build
// Event Service on this machine. Another goroutine calls started with the id of each invocation, until Close returns.
// Call End and then Close.
func StartPage(file, proxy string, started func(invocation string)) *PagePublisher {
	ctx, cancel := context.WithCancel(context.Background()) // after Ctrl-C, the page still says that the run was cancelled
	p := &PagePublisher{file: file, last: make(chan *os.File, 1), done: make(chan struct{}), cancel: cancel}
	go func() {
		defer close(p.done)
		conn, err := grpc.NewClient("passthrough:///"+proxy, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithNoProxy())
		if err != nil {
			return
		}
		defer conn.Close()
		p.follow(ctx, &follower{conn: conn, started: started})
	}()
	return p
}

func (p *PagePublisher) follow(ctx context.Context, f *follower) {
	defer f.finish()
	for {
		select {
		case last := <-p.last:
			f.read(ctx, last)
			return
		case <-time.After(readPause):
		}
		file := p.open()
		if len(p.last) == 0 {
			f.read(ctx, file)
		} else if file != nil { // End came first, so this may be the file of a later run
			file.Close()
		}
	}
}

// open opens the file, or returns nil. On Windows, only a file that is opened in a root can be deleted meanwhile.
func (p *PagePublisher) open() *os.File {
	file, _ := os.OpenInRoot(filepath.Dir(p.file), filepath.Base(p.file)) // Bazel may not have made it yet
	return file
}

// End says that Bazel has ended, and returns at once. The caller may then delete the file, and let Bazel write a new one.
// The events of that later run are not published. Call End once.
func (p *PagePublisher) End() { p.last <- p.open() }

// Close waits until the farm has the events, but at most for closeTimeout.
func (p *PagePublisher) Close() {
	defer p.cancel()
	defer time.AfterFunc(closeTimeout, p.cancel).Stop()
	<-p.done
}
