package reapi

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	bspb "google.golang.org/genproto/googleapis/bytestream"

	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/fakefarm"
	"gavel/internal/testkit/farmtest"
)

// command has the farm execute a command, and returns nil after an error.
func (r *remote) command(t *testing.T, c *repb.Command) *repb.ExecuteResponse {
	t.Helper()
	d, err := r.put(t.Context(), c)
	if err == nil {
		d, err = r.put(t.Context(), &repb.Action{CommandDigest: d, InputRootDigest: r.root})
	}
	var answer *repb.ExecuteResponse
	if err == nil {
		answer, err = r.run(t.Context(), d)
	}
	if err != nil || answer.Status.GetCode() != 0 {
		t.Errorf("%q: %v %v", c.Arguments, err, answer.GetStatus())
		return nil
	}
	return answer
}

func (r *remote) blob(t *testing.T, d *repb.Digest) string {
	t.Helper()
	var text strings.Builder
	from, err := bspb.NewByteStreamClient(r.conn).Read(t.Context(), &bspb.ReadRequest{ResourceName: fmt.Sprintf("blobs/%s/%d", d.GetHash(), d.GetSizeBytes())})
	for err == nil {
		var part *bspb.ReadResponse
		part, err = from.Recv()
		text.Write(part.GetData())
	}
	if !errors.Is(err, io.EOF) {
		t.Errorf("reading %v: %v", d, err)
	}
	return text.String()
}

func comparedOf(t *testing.T, r *repb.ActionResult) pipeline.Compared {
	t.Helper()
	said := fakefarm.Auxiliary(t, r)
	return pipeline.Compared{Stdout: said["gavel-stdout-compared"] == "true", Stderr: said["gavel-stderr-compared"] == "true", Reports: said["gavel-reports"] == "true"}
}

func TestStreamsAndTestsInAPricedPool(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1")
	r := dial(t, f.Proxy())

	// The command does not have the word that it prints.
	failed := r.command(t, &repb.Command{Arguments: []string{"/bin/sh", "-c", "seq -f hush%g 200000; date +hush0%N >&2; exit 3"}})
	if failed == nil {
		t.FailNow()
	}
	out, warned := r.blob(t, failed.Result.StdoutDigest), r.blob(t, failed.Result.StderrDigest)
	if said := comparedOf(t, failed.Result); failed.Result.ExitCode != 3 || !strings.HasSuffix(out, "\nhush200000\n") || len(warned) != 15 || !said.Stdout || said.Stderr {
		t.Errorf("exit code %d, %d bytes of standard output, standard error %q, compared: %v", failed.Result.ExitCode, len(out), warned, said)
	}
	err := filepath.WalkDir(filepath.Join(f.Dir, "coordinator-1"), func(path string, e fs.DirEntry, err error) error {
		var raw []byte
		if err == nil && e.Type().IsRegular() {
			raw, err = os.ReadFile(path)
		}
		if bytes.Contains(raw, []byte("hush1\nhush2\n")) || bytes.Contains(raw, []byte(warned)) {
			t.Errorf("%s has what the command printed", path)
		}
		if errors.Is(err, fs.ErrNotExist) { // the coordinator runs
			return nil
		}
		return err
	})
	if err != nil {
		t.Error(err)
	}

	var builds sync.Map
	var all sync.WaitGroup
	for i := range 12 {
		all.Go(func() {
			answer := r.command(t, &repb.Command{
				Arguments: []string{"/bin/sh", "-c", fmt.Sprintf("date +%d:%%N | tee test.xml; exit %d", i, i%2)}, OutputPaths: []string{"test.warnings", "test.xml"},
				EnvironmentVariables: []*repb.Command_EnvironmentVariable{{Name: "TEST_SRCDIR", Value: "."}, {Name: "TEST_TMPDIR", Value: "."}},
			})
			if answer == nil {
				return
			}
			got := answer.Result
			if int(got.ExitCode) != i%2 || len(got.OutputFiles) != 1 || !strings.HasPrefix(string(got.StdoutRaw), fmt.Sprint(i, ":")) ||
				r.blob(t, got.OutputFiles[0].Digest) != string(got.StdoutRaw) || !comparedOf(t, got).Reports {
				t.Errorf("test %d: %v", i, got)
			}
			id, _, _ := pipeline.BuildOf(got.ExecutionMetadata.Worker)
			builds.Store(id, true)
		})
	}
	all.Wait()
	for id := range builds.Range {
		var b struct{ Verdict string }
		f.Ask(&b, "status", fmt.Sprintf("%x", id))
		if b.Verdict != "agreed" {
			t.Errorf("tests that write the time have the verdict %q", b.Verdict)
		}
	}
	f.Audits()
}
