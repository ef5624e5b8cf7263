package reapi

import (
	"encoding/hex"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"

	"gavel/api/client"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/farmtest"
	"gavel/verify/dossier"
)

// settled has the farm execute a command, and returns the answer and the report of its build.
func (r *remote) settled(t *testing.T, f *farmtest.Farm, c *repb.Command) (*repb.ActionResult, *client.Report) {
	t.Helper()
	command, err := r.put(t.Context(), c)
	if err != nil {
		t.Fatal(err)
	}
	d, err := r.put(t.Context(), &repb.Action{CommandDigest: command, InputRootDigest: r.root})
	if err != nil {
		t.Fatal(err)
	}
	a, err := r.run(t.Context(), d)
	if err != nil || a.Status.GetCode() != 0 || a.Result.ExitCode != 0 {
		t.Fatal(err, a)
	}
	id, _, err := pipeline.BuildOf(a.Result.ExecutionMetadata.GetWorker())
	if err != nil {
		t.Fatal(err)
	}
	return a.Result, f.Until(hex.EncodeToString(id[:]), func(r *client.Report) bool { return r.Summary != "" })
}

// In a pool with prices, a worker that forges only a stream convicts nobody, and a test's report is never verified.
func TestAnnexesInAMarket(t *testing.T) {
	f := farmtest.New(t, "--coordinators", "1", "--misbehave", "1=misprint")
	r := dial(t, f.Proxy())
	for round, marked := 0, false; !marked; round++ {
		if round == 60 { // it takes part in one build of four at least
			t.Fatal("the forger took part in no build")
		}
		result, report := r.settled(t, f, &repb.Command{Arguments: []string{"/bin/sh", "-c", fmt.Sprintf("echo out; echo err >&2 # %d", round)}})
		marked = report.Winner == "worker-1" || slices.ContainsFunc(report.Validators, func(s client.Seat) bool { return s.Worker == "worker-1" })
		want := []client.Stream{{Name: "stdout", Size: 4, Compared: !marked}, {Name: "stderr", Size: 4, Compared: true}}
		if string(result.StdoutRaw) != "out\n" || string(result.StderrRaw) != "err\n" || !slices.Equal(report.Streams, want) {
			t.Fatalf("%v\n%+v", result, report)
		}
		if report.Verdict != "agreed" || len(report.Fined)+len(report.Panel) > 0 {
			t.Fatalf("a stream has decided: %+v", report)
		}
	}

	result, report := r.settled(t, f, &repb.Command{
		Arguments: []string{"/bin/sh", "-c", "head -c 16 /dev/urandom >test.xml"}, OutputPaths: []string{"test.xml"},
		EnvironmentVariables: []*repb.Command_EnvironmentVariable{
			{Name: "TEST_SRCDIR", Value: "a"}, {Name: "TEST_TARGET", Value: "//:a"}, {Name: "TEST_TMPDIR", Value: "b"}, {Name: "XML_OUTPUT_FILE", Value: "test.xml"},
		},
	})
	if report.Verdict != "agreed" || len(report.Outputs) > 0 || len(report.NotCompared) != 1 || len(result.OutputFiles) != 1 {
		t.Fatalf("%v\n%+v", result, report)
	}
	if text := f.Cli(client.ExitDone, "status", report.Build); !strings.Contains(text, "16 bytes, not compared") {
		t.Errorf("gavel status prints\n%s", text)
	}
	out, inputs := filepath.Join(t.TempDir(), "out"), filepath.Join(t.TempDir(), "inputs")
	f.Cli(client.ExitFailed, "download", report.Build, "-o", out, "--inputs", inputs) // its report is no XML
	xml := filepath.Join(out, "not-compared", "test.xml")
	if raw, err := os.ReadFile(xml); err != nil || len(raw) != 16 {
		t.Errorf("the report has %d bytes: %v", len(raw), err)
	}
	summary := filepath.Join(inputs, client.AttestationsDir, dossier.FileSummary)
	if code, text, _ := farmtest.Call(t.Context(), "verify", summary, xml, "--farm", f.Dir); code != client.ExitFailed {
		t.Errorf("gavel verify ends with %d for a report:\n%s", code, text)
	}
	_, text, stderr := farmtest.Call(t.Context(), "verify", "--json", summary, filepath.Join(inputs, client.AttestationsDir, dossier.FileManifest))
	if !strings.Contains(text, "only its exit status was compared") {
		t.Errorf("gavel verify says of a test's result:\n%s%s", text, stderr)
	}
	f.Audits()
}
