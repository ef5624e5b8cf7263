package e2e

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"gavel/api/client"
	"gavel/cas/disk"
	"gavel/cmd/gavel/image"
	"gavel/internal/base/dataformat"
	"gavel/internal/store/kv"
	"gavel/internal/testkit/farmtest"
	"gavel/internal/testkit/machineneeds"
)

// busyboxRoot is a root directory of a static busybox.
func busyboxRoot(t *testing.T) string {
	t.Helper()
	machineneeds.Programs(t, "busybox")
	path, err := exec.LookPath("busybox")
	if err != nil {
		t.Fatal(err)
	}
	program, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	root := filepath.Join(t.TempDir(), "root")
	for _, dir := range []string{"bin", "etc"} {
		if err := os.MkdirAll(filepath.Join(root, dir), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if err := os.WriteFile(filepath.Join(root, "bin", "busybox"), program, 0o755); err != nil {
		t.Fatal(err)
	}
	for _, applet := range []string{"sh", "cat", "echo", "id", "uname", "pwd", "stat", "nproc", "env", "seq", "sort", "tar", "sha256sum"} {
		if err := os.Symlink("busybox", filepath.Join(root, "bin", applet)); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

// Workers of every kind build the same in one image, which each fetches once
// from the farm's store.
func playImageOnEveryKindOfSandbox(t *testing.T) {
	machineneeds.Docker(t)
	t.Parallel()
	f := farmtest.New(t, "--coordinators", "1", "--sandbox", "native,docker,oci")
	root := busyboxRoot(t)
	digest, size := f.AddImage("busybox", root)
	if again, _ := f.AddImage("other/name:1", root); again != digest {
		t.Errorf("the same directory is %s and then %s", digest, again)
	}
	var listed []image.ImageReport
	f.Ask(&listed, "image", "list")
	if len(listed) != 1 || listed[0].Digest != digest || listed[0].Size != size || !slices.Equal(listed[0].Names, []string{"busybox", "other/name:1"}) {
		t.Errorf("listed as %+v", listed)
	}
	var shown image.ImageReport
	f.Ask(&shown, "image", "show", digest)
	if shown.Platform == "" || shown.AddedBy != "requester" || len(shown.Layers) != 1 || shown.Source != root {
		t.Errorf("shown as %+v", shown)
	}
	took := map[string]bool{}
	script := "{ id; pwd; uname -n; env; nproc; stat -c '%n %u %g %a' /bin/busybox /etc /build build.sh; } > out"
	var result string
	for i := 0; i < 12 && len(took) < 3; i++ {
		ref := []string{"busybox", digest}[i%2]
		r := f.Submit(script, "--image", ref).Report(client.ExitDone)
		if r.Verdict != "agreed" || len(r.Outputs) != 1 {
			t.Fatalf("build %d: %+v", i, r)
		}
		if out := r.Outputs[0].Digest.String(); result != "" && out != result {
			t.Errorf("build %d gave %s, another %s", i, out, result)
		} else {
			result = out
		}
		took[f.Kind(r.Winner)] = true
		for _, v := range r.Validators {
			took[f.Kind(v.Worker)] = true
		}
	}
	if len(took) < 3 {
		t.Errorf("of all kinds of sandbox only %v had a part", took)
	}
	for worker, times := range f.Fetched(digest) {
		if times != 1 {
			t.Errorf("%s fetched the image %d times", worker, times)
		}
	}
}

// An image from docker save keeps Docker's digest. Images without a name are collected. A
// missing image is refused before anything is paid.
func playImagesComeAndGo(t *testing.T) {
	machineneeds.Docker(t)
	t.Parallel()
	f := farmtest.New(t)
	id, err := dockerImage()
	if err != nil {
		t.Fatalf("making an image: %v", err)
	}
	archive := filepath.Join(t.TempDir(), "saved.tar")
	if out, err := exec.Command("docker", "save", "-o", archive, id).CombinedOutput(); err != nil {
		t.Fatalf("docker save: %v: %s", err, out)
	}
	digest, size := f.AddImage("saved", archive)
	if digest != id {
		t.Errorf("Docker calls it %s, the farm %s", id, digest)
	}
	if r := f.Submit("echo hello > out", "--image", "saved").Report(client.ExitDone); r.Verdict != "agreed" {
		t.Errorf("report: %+v", r)
	}
	refused := func(says string, args ...string) {
		t.Helper()
		code, _, stderr := farmtest.Call(t.Context(), slices.Insert(slices.Clone(args), 1, "--farm", f.Dir)...)
		if code != client.ExitUsage || !strings.Contains(stderr, says) {
			t.Errorf("gavel %v: exit status %d, %s; want 2 and %q", args, code, stderr, says)
		}
	}
	project := t.TempDir()
	submit := func(image string) []string {
		return []string{"submit", "--image", image, "--output", "out", project, "--", "true"}
	}
	refused("gavel image list", submit("unknown")...)
	refused("gavel image add", submit("sha256:"+strings.Repeat("12", 32))...)
	refused("no such file", "image", "add", "x", filepath.Join(project, "absent.tar"))
	refused("not an image name", "image", "add", "No Name", archive)
	refused("no such image", "image", "rm", "unknown")
	refused("no such image", "image", "show", "unknown")
	var gone struct {
		Images []image.ImageReport
		Bytes  uint64
	}
	f.Ask(&gone, "image", "gc")
	if len(gone.Images) != 0 {
		t.Errorf("an image with a name was collected: %+v", gone)
	}
	f.Cli(client.ExitDone, "image", "rm", "saved")
	refused("gavel image list", submit("saved")...)
	if r := f.Submit("echo still there > out", "--image", digest).Report(client.ExitDone); r.Verdict != "agreed" {
		t.Errorf("report: %+v", r)
	}
	// For a few seconds an image that a build asked for stays.
	for deadline := time.Now().Add(farmtest.FarmTimeout); len(gone.Images) == 0 && time.Now().Before(deadline); time.Sleep(time.Second) {
		f.Ask(&gone, "image", "gc", "--dry-run")
	}
	f.Ask(&gone, "image", "gc")
	if len(gone.Images) != 1 || gone.Images[0].Digest != digest || gone.Bytes != size {
		t.Errorf("collected %+v, want %s of %d bytes", gone, digest, size)
	}
	f.Balanced()
	f.Stop()
	f.InEngines(func(store string, db *kv.DB) error {
		layers, err := disk.OpenIn(db, kv.ImageLayers, dataformat.Files(store, "layers"), disk.Options{})
		if err != nil {
			return err
		}
		_, found, err := layers.SizeOf(strings.TrimPrefix(digest, "sha256:"))
		if found {
			t.Errorf("the config is still in %s", store)
		}
		return errors.Join(err, layers.Close())
	})
}
