package reapi

import (
	"archive/tar"
	"bytes"
	"encoding/hex"
	"encoding/json"
	"io"
	"log"
	"os"
	"strings"
	"testing"

	"cloud.google.com/go/longrunning/autogen/longrunningpb"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"github.com/google/go-containerregistry/pkg/registry"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/imagetest"
)

// shellLayer returns a layer whose only program is /opt/tools/sh.
func shellLayer(t *testing.T) []byte {
	busybox, err := os.ReadFile(strings.TrimPrefix(farmtest.Busybox(t, ""), "dir:") + "/bin/busybox")
	if err != nil {
		t.Fatal(err)
	}
	var layer bytes.Buffer
	w := tar.NewWriter(&layer) // it cannot fail in memory
	_ = w.WriteHeader(&tar.Header{Name: "opt/tools/sh", Mode: 0o755, Size: int64(len(busybox))})
	_, _ = w.Write(busybox)
	_ = w.Close()
	return layer.Bytes()
}

// variablesIn runs sh, by the image's PATH, and has it write two variables. The command sets one of them itself.
func (r *remote) variablesIn(t *testing.T, image string) (*repb.ExecuteResponse, error) {
	t.Helper()
	command, err := r.put(t.Context(), &repb.Command{
		OutputPaths: []string{"out"}, Arguments: []string{"sh", "-c", "echo $VERSION $OWN >out"},
		EnvironmentVariables: []*repb.Command_EnvironmentVariable{{Name: "OWN", Value: "command"}},
	})
	if err != nil {
		t.Fatal(err)
	}
	action, err := r.put(t.Context(), &repb.Action{
		CommandDigest: command, InputRootDigest: r.root, Platform: &repb.Platform{Properties: []*repb.Platform_Property{{Name: "container-image", Value: image}}},
	})
	if err != nil {
		t.Fatal(err)
	}
	var op *longrunningpb.Operation
	s, err := r.execute.Execute(t.Context(), &repb.ExecuteRequest{ActionDigest: action})
	for err == nil && !op.GetDone() {
		op, err = s.Recv()
	}
	answer := new(repb.ExecuteResponse)
	if err == nil {
		err = op.GetResponse().UnmarshalTo(answer)
	}
	if err == nil {
		err = status.ErrorProto(answer.Status)
	}
	return answer, err
}

// The three coordinators share no directory, and each step asks another one.
func TestAFarmPullsAndNamesImages(t *testing.T) {
	from, layer := imagetest.Serve(t, registry.New(registry.Logger(log.New(io.Discard, "", 0)))), shellLayer(t)
	first := from.Push("team/tools:1", layer, "PATH=/opt/tools", "VERSION=1", "OWN=image")
	second := from.Push("other/tools:2", layer, "PATH=/opt/tools", "VERSION=2", "OWN=image")
	f, tag := farmtest.New(t, "--private", "--coordinators", "3", "--workers", "3"), from.Host+"/team/tools:1"
	at := func(n int) *remote { return dial(t, f.File().Endpoints[n]) }
	runs := func(r *remote, image, version string) (*repb.ExecuteResponse, bool) {
		t.Helper()
		answer, err := r.variablesIn(t, image)
		out := answer.Result.GetOutputFiles()
		if err != nil || len(out) != 1 {
			t.Fatalf("%s: %v, %v", image, answer, err)
		}
		return answer, proto.Equal(out[0].Digest, cas.Of([]byte(version+" command\n")).Proto())
	}
	wants := func(r *remote, image, version string) *repb.ExecuteResponse {
		t.Helper()
		answer, ok := runs(r, image, version)
		if !ok {
			t.Fatalf("%s has not the variables of version %s: %v", image, version, answer)
		}
		return answer
	}
	proxy := dial(t, f.Proxy())
	_, err := proxy.variablesIn(t, "docker://"+tag)
	if status.Code(err) != codes.FailedPrecondition || !strings.Contains(err.Error(), "`gavel image allow "+from.Host+"`") || from.Requests("") > 0 {
		t.Fatalf("before the registry is allowed: %v, after %d requests", err, from.Requests(""))
	}
	f.Cli(client.ExitUsage, "image", "allow", from.Host, "--key", f.Dir+"/keys/local")
	f.Cli(0, "image", "allow", from.Host+"/team")
	answer := wants(proxy, "docker://"+tag, "1")
	attestsImage(t, f, answer, first.Config)
	wants(at(2), "tools@"+first.Index, "1")
	if n := from.Requests(first.Layer); n != 1 {
		t.Errorf("the layer was pulled %d times", n)
	}

	f.AddImage("tools", "docker://"+tag)
	farmtest.Eventually(t, func() bool { return wants(at(1), "docker://tools:latest", "1").CachedResult }, "a result in a tag is not cached")
	f.AddImage("tools", "docker://"+from.Host+"/other/tools:2")
	farmtest.Eventually(t, func() bool { _, ok := runs(at(1), "docker://tools:latest", "2"); return ok }, "a moved tag gives the old image's result")
	if shown := f.Cli(0, "image", "show", "tools@"+second.Manifest); !strings.Contains(shown, second.Config) || !strings.Contains(shown, second.Index) {
		t.Errorf("gavel image show prints %s", shown)
	}

	f.Cli(0, "image", "disallow", from.Host+"/team")
	f.Cli(0, "image", "rm", tag, "--key", f.Dir+"/keys/admin")
	farmtest.Eventually(t, func() bool {
		_, err := at(2).variablesIn(t, tag)
		return status.Code(err) == codes.FailedPrecondition
	}, "a removed tag still runs")
}

// attestsImage checks that all statements about an answer's build name an image's config.
func attestsImage(t *testing.T, f *farmtest.Farm, answer *repb.ExecuteResponse, config string) {
	t.Helper()
	id, _, _ := pipeline.BuildOf(answer.Result.ExecutionMetadata.GetWorker())
	f.Until(hex.EncodeToString(id[:]), func(r *client.Report) bool { return r.State == "settled" })
	farm, err := client.ConnectKey(t.Context(), f.Dir, "")
	if err != nil {
		t.Fatal(err)
	}
	defer farm.Close()
	var all *gavelv1.AttestationsResponse
	farmtest.Eventually(t, func() bool {
		all, err = farm.Farm().Attestations(t.Context(), &gavelv1.GetBuildRequest{Build: id[:]})
		return len(all.GetAttestations()) > 0
	}, "the build has no attestations")
	for _, a := range all.Attestations {
		var bundle struct{ DSSEEnvelope struct{ Payload []byte } }
		if err := json.Unmarshal([]byte(a.Bundle), &bundle); err != nil || !bytes.Contains(bundle.DSSEEnvelope.Payload, []byte(`"platformRoot":"`+config+`"`)) {
			t.Errorf("%s attests %s, %v", a.Name, bundle.DSSEEnvelope.Payload, err)
		}
	}
}
