package frontend

import (
	"context"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
)

// An action that nobody follows is given up after a while, counted from the last who left.
func TestAbandonedActions(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ended := make(chan error, 1)
		j := &operation{cancel: func(err error) { ended <- err }, changed: make(chan struct{}), followers: 1}
		j.leave()
		time.Sleep(abandonedAfter / 2)
		if !j.join(false) {
			t.Fatal("an action that is under way cannot be joined")
		}
		time.Sleep(abandonedAfter / 3)
		j.leave()
		time.Sleep(abandonedAfter - time.Second)
		synctest.Wait()
		if len(ended) > 0 {
			t.Fatalf("too early: %v", <-ended)
		}
		time.Sleep(2 * time.Second)
		if cause := <-ended; cause != errAbandoned {
			t.Fatalf("nobody follows the action, and it ended with %v", cause)
		}
		if j.join(true) {
			t.Error("an abandoned action can be joined")
		}
	})
}

// A request of 100 bytes can have an answer of 1 MiB, such as a list of missing blobs.
func TestEndedOperationsTakeLimitedMemoryAndAreListedInPages(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := New(func(context.Context) (*Session, error) { return new(Session), nil }, func() {})
		answer := &repb.ExecuteResponse{Message: strings.Repeat("x", 1<<20-2*operationBytes)}
		const fit = maxUnseenBytes >> 20
		var newest []string
		for i := range fit + 20 {
			j := s.ops.join(key{named: named{action: cas.Of([]byte{byte(i)})}}, false, func(*operation) {})
			j.leave()
			s.ops.end(j, answer)
			if i >= 20 {
				newest = append(newest, j.operation())
			}
		}
		var listed []string
		for q := new(longrunningpb.ListOperationsRequest); ; {
			page, err := s.ListOperations(t.Context(), q)
			if err != nil || proto.Size(page) > 4<<20 {
				t.Fatalf("a page of %d bytes: %v", proto.Size(page), err)
			}
			for _, op := range page.Operations {
				listed = append(listed, op.Name)
			}
			if q.PageToken = page.NextPageToken; q.PageToken == "" {
				break
			}
		}
		slices.Sort(newest)
		if !slices.Equal(listed, newest) {
			t.Errorf("%d operations are listed, want the newest %d", len(listed), fit)
		}
		time.Sleep(keptFor)
		synctest.Wait()
		if len(s.ops.byKey) > 0 || s.ops.unseen.bytes != 0 {
			t.Errorf("%d operations and %d bytes are left", len(s.ops.byKey), s.ops.unseen.bytes)
		}
	})
}

// The proxy kept every answered action for five minutes, so its memory grew with the size of a build.
func TestAnsweredOperationsDoNotPileUp(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ops := operations{byKey: map[key]*operation{}}
		begin := func(i int) *operation {
			return ops.join(key{named: named{action: cas.Digest{Size: int64(i)}}}, false, func(*operation) {})
		}
		away := begin(0)
		away.leave()
		ops.end(away, new(repb.ExecuteResponse))
		var last *operation
		for i := range 20_000 {
			last = begin(1 + i)
			ops.end(last, new(repb.ExecuteResponse))
		}
		if len(ops.byKey) > 3000 {
			t.Errorf("%d ended operations are kept", len(ops.byKey))
		}
		if ops.find(away.key) != away || ops.find(last.key) != last {
			t.Error("the operation of an absent client, or the newest one, is forgotten")
		}
	})
}
