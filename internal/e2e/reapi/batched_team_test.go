package reapi

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/client"
	"gavel/cas"
	"gavel/internal/testkit/farmtest"
)

// A colleague uses uploads through a proxy. The farm's builds confirm one and withdraw two, and everybody hears of it.
func TestATeamLearnsThatItsCacheIsPoisoned(t *testing.T) {
	f := farmtest.New(t, "--private", "--workers", "4", "--coordinators", "3")
	ctx, local := t.Context(), filepath.Join(f.Dir, "keys", "local")
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	confirm := func(code int, flags ...string) (found client.Confirmed) {
		t.Helper()
		must(json.Unmarshal([]byte(f.Cli(code, append([]string{"confirm", "--json"}, flags...)...)), &found))
		return found
	}
	requester := filepath.Join(f.Dir, "keys", "requester")
	f.Cli(client.ExitDone, "team", "set", "web", "local", "requester")
	f.Cli(client.ExitDone, "team", "uploads", "web", "shared")
	if said := f.Cli(client.ExitDone, "team", "list"); said != "web: local, requester; uploads answer the team; logs are shared\n" {
		t.Errorf("the teams are %q", said)
	}
	uploader, colleague := dial(t, f.File().Endpoints[2]), dial(t, f.Proxy())
	if offer, err := repb.NewCapabilitiesClient(colleague.conn).GetCapabilities(ctx, &repb.GetCapabilitiesRequest{}); !offer.GetCacheCapabilities().GetActionCacheUpdateCapabilities().GetUpdateEnabled() {
		t.Errorf("uploads are not offered: %v", err)
	}
	var actions []*repb.Digest
	for i, content := range []string{"row0", "poison", "row2"} { // the last action fails on the farm
		d, err := colleague.action(ctx, fmt.Sprint("row", i), i/2)
		must(err)
		r := &repb.ActionResult{OutputFiles: []*repb.OutputFile{{Path: "out", Contents: []byte(content)}}}
		farmtest.Eventually(t, func() bool { // until both coordinators know the team
			_, err := uploader.results.UpdateActionResult(ctx, &repb.UpdateActionResultRequest{ActionDigest: d, ActionResult: r})
			must(err)
			hit, _ := colleague.results.GetActionResult(ctx, &repb.GetActionResultRequest{ActionDigest: d})
			return len(hit.GetOutputFiles()) == 1 && colleague.reads(t, blob(hit.OutputFiles[0].Digest)) == content
		}, "the colleague does not get upload %d", i)
		actions = append(actions, d)
	}
	confirm(client.ExitDone, "--strict=false", "--key", requester)
	if found := confirm(client.ExitUnverified, "--key", requester); len(found.Uploads) != 3 || found.Uploads[0].Uploader != "local" {
		t.Errorf("before the builds: %+v", found)
	}
	for _, d := range actions {
		if a, err := colleague.run(ctx, d); err != nil || a.CachedResult {
			t.Fatalf("Execute answers %v, %v", a, err)
		}
	}
	var listed []client.Fallen
	f.Ask(&listed, "team", "withdrawn")
	for _, key := range []string{requester, local} {
		found := confirm(client.ExitFailed, "--key", key)
		if len(listed) != 2 || len(found.Fallen) != 2 || len(found.Uploads) > 0 {
			t.Fatalf("%s hears %+v, and the admin %+v", key, found, listed)
		}
		for _, x := range found.Fallen {
			if x.Upload == nil || x.Upload.Uploader != "local" || strings.Contains(x.Upload.Action, actions[0].Hash) || len(x.Command) != 3 {
				t.Errorf("%s hears of %+v, %+v", key, x, x.Upload)
			}
		}
	}
	if r, err := uploader.results.GetActionResult(ctx, &repb.GetActionResultRequest{ActionDigest: actions[2]}); status.Code(err) != codes.NotFound {
		t.Errorf("a withdrawn upload answers: %v, %v", r, err)
	}

	// What the farm builds from a wrong file falls too.
	var err error
	unpoisoned := colleague.root
	colleague.root, err = colleague.put(ctx, &repb.Directory{Files: []*repb.FileNode{{Name: "in", Digest: cas.Of([]byte("poison")).Proto()}}})
	must(err)
	colleague.script(t, "wc -c <in >out")
	if found := confirm(client.ExitFailed, "--key", requester); len(found.Fallen) != 3 || found.Fallen[2].With != "out" {
		t.Errorf("after a build with the poison: %+v", found)
	}

	// A colleague's result that does not reproduce is named, although the account cannot read its build.
	colleague.root = unpoisoned
	random, ok := colleague.script(t, "od -An -N16 -tx1 /dev/urandom >out")
	if !ok {
		return
	}
	_, err = uploader.results.GetActionResult(ctx, &repb.GetActionResultRequest{ActionDigest: random.action})
	must(err)
	if found := confirm(client.ExitFailed, "--key", local); len(found.Fallen) != 2 || len(found.NotReproducible) != 1 {
		t.Errorf("after a colleague's result: %+v", found)
	}
}
