package load

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"sync"
	"sync/atomic"
	"time"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"golang.org/x/sync/errgroup"
	"golang.org/x/sys/unix"
	"google.golang.org/protobuf/proto"
)

// small uploads an input tree of one file and returns its name.
func small(ctx context.Context, c *client) (*repb.Digest, error) {
	content := []byte("text\n")
	root, err := encode(&repb.Directory{Files: []*repb.FileNode{{Name: "in", Digest: digestOf(content)}}})
	if err != nil {
		return nil, err
	}
	return digestOf(root), c.put(ctx, content, root)
}

// trivial is the command of all small actions.
var trivial = []string{"/bin/cp", "in", "out"}

// throughput keeps the server busy with small actions.
func throughput(ctx context.Context, c *client, o Options) ([]row, error) {
	root, err := small(ctx, c)
	if err != nil {
		return nil, err
	}
	bare, err := start(ctx, o.For/3, bareSandbox...)
	if err != nil {
		return nil, err
	}
	plain, err := start(ctx, o.For/3, "/bin/true")
	if err != nil {
		return nil, err
	}
	if _, _, err := flood(ctx, c, root, o.InFlight, o.For/10); err != nil { // a server may have to start its sandboxes first
		return nil, err
	}
	spent := func() (time.Duration, error) {
		own, err := usage(unix.RUSAGE_SELF)
		if err != nil || o.PID == 0 {
			return own, err
		}
		server, err := family(o.PID, "")
		return own + server, err
	}
	before, err := spent()
	if err != nil {
		return nil, err
	}
	done, took, err := flood(ctx, c, root, o.InFlight, o.For)
	if err != nil {
		return nil, err
	}
	after, err := spent()
	if err != nil {
		return nil, err
	}
	executions := float64(done) * (1 + o.Rebuilds)
	rows := []row{{fmt.Sprintf("executions, %d actions in flight, rebuilds counted", o.InFlight), "bare sandboxes, all processors busy", executions / took.Seconds(), bare.second, "/s"}}
	if o.PID != 0 {
		each := time.Duration(float64(after-before)/executions) - bare.processor
		rows = append(rows, row{"processor time of an execution, beyond a bare sandbox", "fork and exec", millis(each), millis(plain.processor), "ms"})
	}
	return rows, nil
}

// flood runs small actions for some time, so many at once, and returns how many there were.
func flood(ctx context.Context, c *client, root *repb.Digest, flight int, span time.Duration) (n int64, took time.Duration, err error) {
	var done atomic.Int64
	var mu sync.Mutex
	var failed error
	var workers sync.WaitGroup
	begun := time.Now()
	for range flight {
		workers.Go(func() {
			for time.Since(begun) < span {
				action, err := c.action(ctx, root, trivial...)
				if err == nil {
					err = c.run(ctx, action, 1)
				}
				if err != nil {
					mu.Lock()
					failed = errors.Join(failed, err)
					mu.Unlock()
					return
				}
				done.Add(1)
			}
		})
	}
	workers.Wait()
	return done.Load(), time.Since(begun), failed
}

// exactly runs a number of small actions, and says in how many shifts.
func exactly(ctx context.Context, c *client, o Options) error {
	root, err := small(ctx, c)
	if err != nil {
		return err
	}
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(o.InFlight)
	for range o.Actions {
		all.Go(func() error {
			action, err := c.action(ctx, root, "/bin/sh", "-c", "echo $N >out")
			if err != nil {
				return err
			}
			return c.run(ctx, action, 1)
		})
	}
	if err := all.Wait(); err != nil {
		return err
	}
	fmt.Printf("%d actions, %d in flight, %d shifts\n", o.Actions, o.InFlight, c.shifts.Load())
	return nil
}

// crowd is how many actions are in flight so that a shift has some hundred.
const crowd = 250

// measureCoordinatorCPU measures the coordinators' processor time per action when shifts are large.
func measureCoordinatorCPU(ctx context.Context, c *client, o Options) ([]row, error) {
	if o.PID == 0 {
		return nil, nil // another server, which may have no coordinators
	}
	root, err := small(ctx, c)
	if err != nil {
		return nil, err
	}
	plain, err := start(ctx, o.For/3, "/bin/true")
	if err != nil {
		return nil, err
	}
	before, err := family(o.PID, "coordinator")
	if err != nil {
		return nil, err
	}
	c.shifts.Store(0)
	done, _, err := flood(ctx, c, root, crowd, o.For)
	if err != nil {
		return nil, err
	}
	after, err := family(o.PID, "coordinator")
	if err != nil {
		return nil, err
	}
	each := time.Duration(float64(after-before) / float64(done))
	return []row{{fmt.Sprintf("coordinators' processor time an action, %d actions a shift", done/max(1, c.shifts.Load())), "fork and exec", millis(each), millis(plain.processor), "ms"}}, nil
}

func millis(d time.Duration) float64 { return float64(d) / float64(time.Millisecond) }

// latency runs one small action after the other. It goes on for seconds, so that it includes what a server does
// after its answers.
func latency(ctx context.Context, c *client, o Options) ([]row, error) {
	root, err := small(ctx, c)
	if err != nil {
		return nil, err
	}
	bare, err := start(ctx, o.For/3, bareSandbox...)
	if err != nil {
		return nil, err
	}
	var uploads, runs []time.Duration
	for first := time.Now(); len(runs) == 0 || time.Since(first) < o.For; {
		begun := time.Now()
		action, err := c.action(ctx, root, trivial...)
		if err != nil {
			return nil, err
		}
		uploads = append(uploads, time.Since(begun))
		if err := c.run(ctx, action, 1); err != nil {
			return nil, err
		}
		runs = append(runs, time.Since(begun))
	}
	var all time.Duration
	for _, took := range runs {
		all += took
	}
	const name = "a bare sandbox and the upload"
	limit := millis(bare.median + middle(uploads))
	return []row{{"one action after the other, median", name, millis(middle(runs)), limit, "ms"}, {"the same, mean", name, millis(all) / float64(len(runs)), limit, "ms"}}, nil
}

// manyFiles builds for the first time with a tree of many small files.
func manyFiles(ctx context.Context, c *client, o Options) ([]row, error) {
	dir, err := os.MkdirTemp("", "reapi-")
	if err != nil {
		return nil, err
	}
	defer os.RemoveAll(dir)
	const perDirectory = 100
	run := c.next.Add(1)
	var contents [][]byte
	var missing []*repb.Digest
	top := &repb.Directory{}
	for n := 0; n < o.Files; n += perDirectory {
		name := fmt.Sprintf("d%06d", n)
		if err := os.MkdirAll(filepath.Join(dir, "from", name), 0o755); err != nil {
			return nil, err
		}
		m := &repb.Directory{}
		for i := range min(perDirectory, o.Files-n) {
			b := bytes.Repeat(fmt.Appendf(nil, "%d %d\n", run, n+i), 20)
			file := fmt.Sprintf("f%03d", i)
			if err := os.WriteFile(filepath.Join(dir, "from", name, file), b, 0o644); err != nil {
				return nil, err
			}
			contents, missing = append(contents, b), append(missing, digestOf(b))
			m.Files = append(m.Files, &repb.FileNode{Name: file, Digest: digestOf(b)})
		}
		raw, err := encode(m)
		if err != nil {
			return nil, err
		}
		contents = append(contents, raw)
		top.Directories = append(top.Directories, &repb.DirectoryNode{Name: name, Digest: digestOf(raw)})
	}
	begun := time.Now()
	copying := exec.CommandContext(ctx, "sh", "-c", `mkdir to && tar -C from -cf - . | tar -C to -xf - && sync -f to`)
	copying.Dir = dir
	if out, err := copying.CombinedOutput(); err != nil {
		return nil, fmt.Errorf("copying the tree: %w: %s", err, out)
	}
	copied := time.Since(begun)
	begun = time.Now()
	if _, err := c.blobs.FindMissingBlobs(ctx, &repb.FindMissingBlobsRequest{BlobDigests: missing}); err != nil {
		return nil, err
	}
	root, err := proto.MarshalOptions{Deterministic: true}.Marshal(top)
	if err != nil {
		return nil, err
	}
	if err := c.put(ctx, append(contents, root)...); err != nil {
		return nil, err
	}
	uploaded := time.Since(begun)
	action, err := c.action(ctx, digestOf(root), "/bin/sh", "-c", "find . -type f -name 'f*' | wc -l >out")
	if err != nil {
		return nil, err
	}
	if err := c.run(ctx, action, 1); err != nil {
		return nil, err
	}
	limit := "copying them with tar and sync"
	return []row{{fmt.Sprintf("first build of %d small files", o.Files), limit, millis(time.Since(begun)), millis(copied), "ms"},
		{"of that, until they are uploaded", limit, millis(uploaded), millis(copied), "ms"}}, nil
}
