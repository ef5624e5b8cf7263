package service

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"gavel/api/client"
	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// imageRequest uploads an image's blobs for a party and asks to name it.
func imageRequest(t *testing.T, p *party, name string, layers ...string) *gavelv1.PutImageRequest {
	t.Helper()
	q := &gavelv1.PutImageRequest{Name: name, Source: "the test"}
	var ids []string
	for _, l := range layers {
		d := cas.Of([]byte(l))
		check(t, p.imageBlobs.Put(t.Context(), d, strings.NewReader(l)))
		sum := d.Sum()
		q.Layers = append(q.Layers, &gavelv1.ImageLayer{Digest: sum[:], Bytes: uint64(d.Size)})
		ids = append(ids, fmt.Sprintf("%q", "sha256:"+d.Hash))
	}
	config := fmt.Appendf(nil, `{"os":"linux","architecture":"amd64","rootfs":{"type":"layers","diff_ids":[%s]}}`, strings.Join(ids, ","))
	d := cas.Of(config)
	check(t, p.imageBlobs.Put(t.Context(), d, bytes.NewReader(config)))
	q.Digest, q.ConfigBytes = "sha256:"+d.Hash, uint64(d.Size)
	return q
}

func wantCode(t *testing.T, err error, code codes.Code, says string) {
	t.Helper()
	if status.Code(err) != code || !strings.Contains(fmt.Sprint(err), says) {
		t.Errorf("got %v, want %v and %q", err, code, says)
	}
}

func TestImagesAreNamedReadAndCollected(t *testing.T) {
	f := newFarm(t)
	ctx := t.Context()
	q := imageRequest(t, f.requester, "base", "layer one", "layer two")
	img, err := f.requester.Farm().PutImage(ctx, q)
	check(t, err)
	if img.Digest != q.Digest || img.Names[0] != "base" || img.Platform != "linux/amd64" || img.AddedByName != "requester" || img.Bytes != q.ConfigBytes+18 {
		t.Errorf("named as %v", img)
	}
	// Anybody with an account can find the image, but not read its layers.
	found, err := f.workers[0].Farm().Images(ctx, &gavelv1.ImagesRequest{Image: "base"})
	check(t, err)
	if len(found.Images) != 1 || found.Images[0].Digest != q.Digest || len(found.Images[0].Layers) != 2 {
		t.Errorf("found %v", found)
	}
	layer := cas.Of([]byte("layer one"))
	if missing, err := f.workers[0].imageBlobs.Missing(ctx, []cas.Digest{layer}); err != nil || len(missing) != 1 {
		t.Errorf("a worker without a lease sees a layer: %v, %v", missing, err)
	}
	_, err = f.workers[0].Farm().PutImage(ctx, q)
	wantCode(t, err, codes.PermissionDenied, "requesters and admins")

	_, err = f.requester.Farm().RemoveImage(ctx, &gavelv1.RemoveImageRequest{Name: "base"})
	check(t, err)
	for _, dry := range []bool{true, false} {
		gone, err := f.requester.Farm().CollectImages(ctx, &gavelv1.CollectImagesRequest{DryRun: dry})
		check(t, err)
		if len(gone.Images) != 1 || gone.Images[0].Digest != q.Digest || gone.Blobs != 3 || gone.Bytes != img.Bytes {
			t.Errorf("collected %v", gone)
		}
	}
	if missing, err := f.requester.imageBlobs.Missing(ctx, []cas.Digest{layer}); err != nil || len(missing) != 1 {
		t.Errorf("collected, and a layer is there: %v, %v", missing, err)
	}
	_, err = f.requester.Farm().Images(ctx, &gavelv1.ImagesRequest{Image: q.Digest})
	wantCode(t, err, codes.NotFound, "gavel image list")
}

// An assignment lets its worker read the build's image and no other. The image of a running
// build is not collected.
func TestAssignmentOpensItsImage(t *testing.T) {
	f := newFarm(t)
	ctx := t.Context()
	q, other := imageRequest(t, f.requester, "base", "leased layer"), imageRequest(t, f.requester, "other", "other layer")
	for _, x := range []*gavelv1.PutImageRequest{q, other} {
		_, err := f.requester.Farm().PutImage(ctx, x)
		check(t, err)
	}
	for _, w := range f.workers {
		_, err := w.Do(ctx, build.TypeUpdate, &build.Update{Platforms: []string{"host", build.PlatformImages}})
		check(t, err)
	}
	p := newProject(t, "int main;")
	p.in(t, q.Digest, q.ConfigBytes+q.Layers[0].Bytes)
	id := f.submit(p, "house")
	f.draw()
	holders, _ := f.assignments(id)
	if len(holders) == 0 {
		t.Fatal("nobody builds it")
	}
	reads := func(p *party, content string) bool {
		t.Helper()
		missing, err := p.imageBlobs.Missing(ctx, []cas.Digest{cas.Of([]byte(content))})
		check(t, err)
		return len(missing) == 0
	}
	for _, w := range f.workers {
		holds := slices.Contains(holders, w)
		if reads(w, "leased layer") != holds || reads(w, "other layer") {
			t.Errorf("a worker that holds a lease (%v) reads its image (%v) and another (%v)", holds, reads(w, "leased layer"), reads(w, "other layer"))
		}
	}
	for _, name := range []string{"base", "other"} {
		_, err := f.requester.Farm().RemoveImage(ctx, &gavelv1.RemoveImageRequest{Name: name})
		check(t, err)
	}
	f.forgetUses()
	gone, err := f.requester.Farm().CollectImages(ctx, &gavelv1.CollectImagesRequest{})
	check(t, err)
	if len(gone.Images) != 1 || gone.Images[0].Digest != other.Digest {
		t.Errorf("beside a build in one of two images was collected: %v", gone)
	}
}

// forgetUses makes every image look unused for a long time.
func (f *farm) forgetUses() {
	f.t.Helper()
	records, err := filepath.Glob(filepath.Join(f.imageDir, "records", "*.json"))
	check(f.t, err)
	for _, path := range records {
		check(f.t, os.Chtimes(path, time.Unix(0, 0), time.Unix(0, 0)))
	}
}

// An account collects only images that it added, and blobs of a running upload stay.
func TestCollectionIsItsAccountsOwn(t *testing.T) {
	f := newFarm(t)
	ctx := t.Context()
	q := imageRequest(t, f.requester, "base", "layer")
	_, err := f.requester.Farm().PutImage(ctx, q)
	check(t, err)
	_, err = f.requester.Farm().RemoveImage(ctx, &gavelv1.RemoveImageRequest{Name: "base"})
	check(t, err)
	loose := cas.Of([]byte("on its way"))
	check(t, f.requester.imageBlobs.Put(ctx, loose, strings.NewReader("on its way")))
	second := f.dial("second")
	_, err = second.Do(ctx, build.TypeOpen, &build.Open{Key: second.PublicPKIX(), Name: "second"})
	check(t, err)
	gone, err := second.Farm().CollectImages(ctx, &gavelv1.CollectImagesRequest{})
	check(t, err)
	if len(gone.Images) != 0 || gone.Blobs != 0 {
		t.Errorf("another account collected %v", gone)
	}
	gone, err = f.requester.Farm().CollectImages(ctx, &gavelv1.CollectImagesRequest{})
	check(t, err)
	if len(gone.Images) != 1 || gone.Blobs != 2 {
		t.Errorf("collected %v", gone)
	}
	if missing, err := f.requester.imageBlobs.Missing(ctx, []cas.Digest{loose}); err != nil || len(missing) != 0 {
		t.Errorf("an upload under way was collected: %v, %v", missing, err)
	}
}

func TestImagesThatAreNotWhatTheySay(t *testing.T) {
	f := newFarm(t)
	ctx := t.Context()
	good := func() *gavelv1.PutImageRequest { return imageRequest(t, f.requester, "x", "a", "b") }
	for name, c := range map[string]struct {
		change func(*gavelv1.PutImageRequest)
		code   codes.Code
		says   string
	}{
		"name":            {func(q *gavelv1.PutImageRequest) { q.Name = "../x" }, codes.InvalidArgument, "not an image name"},
		"digest":          {func(q *gavelv1.PutImageRequest) { q.Digest = "x" }, codes.InvalidArgument, `the image config's digest "x" or size`},
		"size":            {func(q *gavelv1.PutImageRequest) { q.ConfigBytes++ }, codes.FailedPrecondition, "not uploaded"},
		"layers' order":   {func(q *gavelv1.PutImageRequest) { q.Layers[0], q.Layers[1] = q.Layers[1], q.Layers[0] }, codes.InvalidArgument, "differ from those in the request"},
		"a layer missing": {func(q *gavelv1.PutImageRequest) { q.Layers = q.Layers[:1] }, codes.InvalidArgument, "differ from those in the request"},
		"layer's digest":  {func(q *gavelv1.PutImageRequest) { q.Layers[0].Digest = nil }, codes.InvalidArgument, "layer 1"},
		"layer's size":    {func(q *gavelv1.PutImageRequest) { q.Layers[0].Bytes = 1 << 60 }, codes.InvalidArgument, "layer 1"},
		"not uploaded":    {func(q *gavelv1.PutImageRequest) { q.Layers[0].Digest[0]++ }, codes.FailedPrecondition, "not uploaded"},
		"too many layers": {func(q *gavelv1.PutImageRequest) { q.Layers = make([]*gavelv1.ImageLayer, 128) }, codes.InvalidArgument, "layers"},
	} {
		t.Run(name, func(t *testing.T) {
			q := good()
			c.change(q)
			_, err := f.requester.Farm().PutImage(ctx, q)
			wantCode(t, err, c.code, c.says)
		})
	}
	for _, config := range []string{"{", `{"rootfs":{"diff_ids":[]}}`} {
		d := cas.Of([]byte(config))
		check(t, f.requester.imageBlobs.Put(ctx, d, strings.NewReader(config)))
		_, err := f.requester.Farm().PutImage(ctx, &gavelv1.PutImageRequest{Name: "x", Digest: "sha256:" + d.Hash, ConfigBytes: uint64(d.Size)})
		wantCode(t, err, codes.InvalidArgument, "config")
	}
}

// One arm64 worker made the farm refuse every build with an image.
func TestWorkerOfAnotherArchitectureStopsNoImage(t *testing.T) {
	f := newFarm(t)
	var w build.Worker
	var key []byte
	f.FSM.Read(func(st *raftfsm.State) {
		first, _ := st.Worker(f.workers[0].ID())
		w = *first
		a, _ := st.Account(w.ID)
		key = a.Key
	})
	f.send(0, build.TypeRegister, &build.Register{
		Key: key, Name: w.Name, Pool: w.Pool, Operator: w.Operator, Machine: w.Machine, Class: "linux/arm64/v8", Platforms: []string{build.PlatformImages}, Slots: 1,
	})
	q := imageRequest(t, f.requester, "base", "layer")
	_, err := f.requester.Farm().PutImage(t.Context(), q)
	check(t, err)
	if _, out, err := f.server.resolveImage(t.Context(), &build.Terms{Pool: w.Pool, Platform: q.Digest}); err != nil || out.Code != build.Done {
		t.Errorf("the image is refused: %+v, %v", out, err)
	}
}

// An image that workers would fetch must be complete in the store and fit their machines.
// Otherwise the submission is refused before it costs anything.
func TestImagesNobodyCouldRunAreRefused(t *testing.T) {
	f := newFarm(t)
	ctx := t.Context()
	terms := func(root string) *build.Terms {
		var pool string
		f.FSM.Read(func(st *raftfsm.State) {
			w, _ := st.Worker(f.workers[0].ID())
			pool = w.Pool
		})
		return &build.Terms{Pool: pool, Platform: root}
	}
	says := func(root, want string) {
		t.Helper()
		_, out, err := f.server.resolveImage(ctx, terms(root))
		check(t, err)
		if want == "" && out.Code != build.Done || want != "" && (out.Code != build.CodePlatform || !strings.Contains(out.Detail, want)) {
			t.Errorf("%s: got %+v, want %q", root, out, want)
		}
	}
	unknown := "sha256:" + strings.Repeat("5", 64)
	says(unknown, "") // every worker that offers it has it
	_, err := f.workers[0].Do(ctx, build.TypeUpdate, &build.Update{Platforms: []string{"host", build.PlatformImages}})
	check(t, err)
	says("host", "")
	says(unknown, "gavel image add")
	q := imageRequest(t, f.requester, "base", "layer")
	_, err = f.requester.Farm().PutImage(ctx, q)
	check(t, err)
	says(q.Digest, "")
	config := []byte(`{"os":"linux","architecture":"arm64","rootfs":{"type":"layers","diff_ids":[]}}`)
	foreign := cas.Of(config)
	check(t, f.requester.imageBlobs.Put(ctx, foreign, bytes.NewReader(config)))
	_, err = f.requester.Farm().PutImage(ctx, &gavelv1.PutImageRequest{Name: "arm", Digest: "sha256:" + foreign.Hash, ConfigBytes: uint64(foreign.Size)})
	check(t, err)
	says("sha256:"+foreign.Hash, "is for linux/arm64")
	// A blob is missing, so the winner could not build and would lose its stake.
	layer := cas.Of([]byte("layer"))
	check(t, os.Remove(filepath.Join(filepath.Dir(f.imageDir), "imageBlobs", "blobs", layer.Hash[:2], layer.Hash)))
	says(q.Digest, "gavel image add")
}

// A dropped employee once replaced the image in which her colleagues built. The test's farm has a pool with prices.
func TestADroppedKeyThatStaysACustomerChangesNoImage(t *testing.T) {
	f, ctx := newFarm(t), t.Context()
	leaver, admin := f.newcomer("leaver"), f.dial("admin")
	add := func(name, layer string) error {
		_, err := leaver.Farm().PutImage(ctx, imageRequest(t, leaver, name, layer))
		return err
	}
	check(t, add("early", "before she was admitted"))
	_, err := admin.Do(ctx, build.TypeAdmit, &build.Admit{Operator: "company", Members: []build.Member{{Account: leaver.ID()}}})
	check(t, err)
	check(t, add("tools", "first"))
	check(t, add("tools", "second"))
	_, err = admin.Do(ctx, build.TypeAdmit, &build.Admit{Operator: "company"})
	check(t, err)

	for _, name := range []string{"early", "tools"} {
		wantCode(t, add(name, "third"), codes.PermissionDenied, "no member now")
		_, err = leaver.Farm().RemoveImage(ctx, &gavelv1.RemoveImageRequest{Name: name})
		wantCode(t, err, codes.PermissionDenied, "no member now")
		_, err = f.requester.Farm().Images(ctx, &gavelv1.ImagesRequest{Image: name}) // a customer's name would be refused
		check(t, err)
	}
	check(t, add("own", "fourth"))
	check(t, add("own", "fifth"))
	gone, err := leaver.Farm().CollectImages(ctx, &gavelv1.CollectImagesRequest{})
	check(t, err)
	if len(gone.Images) != 1 || gone.Images[0].Digest != imageRequest(t, leaver, "", "fourth").Digest {
		t.Errorf("she collected %v", gone)
	}
}

func TestAnotherCustomersImageNameIsRefused(t *testing.T) {
	f, ctx := newFarm(t), t.Context()
	const name = "registry.example/tools:1"
	customer := f.newcomer("customer")
	own, err := customer.Farm().PutImage(ctx, imageRequest(t, customer, name, "layer"))
	check(t, err)
	cure := "name it by its digest, " + own.Digest
	user := &client.Farm{Client: f.requester.Client}
	if _, err := user.FindImage(ctx, name); err == nil || !strings.Contains(err.Error(), cure) {
		t.Errorf("another account gets %v", err)
	}
	_, err = gavelv1.NewRegistriesClient(f.requester.CASConn()).Resolve(ctx, &gavelv1.ResolveImageRequest{Name: "docker://" + name})
	wantCode(t, err, codes.FailedPrecondition, cure)
	_, err = user.FindImage(ctx, own.Digest)
	check(t, err)

	check(t, f.server.Blobs.images.Allow(ctx, "registry.example", false))
	_, err = f.requester.Farm().Images(ctx, &gavelv1.ImagesRequest{Image: name})
	wantCode(t, err, codes.NotFound, "Account customer has added another image")

	_, err = f.requester.Farm().PutImage(ctx, imageRequest(t, f.requester, name, "other"))
	wantCode(t, err, codes.PermissionDenied, "gavel image rm "+name+" --key FARM/keys/admin")
	_, err = f.dial("admin").Farm().RemoveImage(ctx, &gavelv1.RemoveImageRequest{Name: name})
	check(t, err)
	_, err = f.requester.Farm().PutImage(ctx, imageRequest(t, f.requester, name, "other"))
	check(t, err)
	_, err = customer.Farm().Images(ctx, &gavelv1.ImagesRequest{Image: name}) // a member's name holds in an allowed registry too
	check(t, err)
}
