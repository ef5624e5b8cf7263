package actioncache

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"testing/synctest"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/cas"
	"gavel/cas/blake3names"
	"gavel/cas/visibility"
	"gavel/internal/protocol/assurancepb"
	"gavel/internal/reapi/pipeline"
	"gavel/internal/reapi/platform"
	"gavel/internal/testkit/kvtest"
	"gavel/internal/testkit/mirrortest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

// withdrawn counts the uploads that an account's gavel confirm would name as withdrawn.
func (w *team) withdrawn(account build.ID) (n int) {
	w.t.Helper()
	w.must(w.server.Judged(w.t.Context(), w.heard[account]))
	ids := map[string]bool{}
	for _, u := range w.heard[account] {
		if u.Differs != "" {
			ids[string(u.Id)] = true
		}
	}
	return len(ids)
}

func TestWhomAnUploadAnswers(t *testing.T) {
	for shared, mates := range map[bool]string{false: "", true: "mine"} {
		w := newTeam(t, build.Unsampled, shared)
		w.readers[other] = true
		posing := w.made("mine")
		posing.ExecutionMetadata = w.result.ExecutionMetadata
		w.must(w.offer(owner, assurancepb.Client, "", posing))
		if r := w.wants(owner, assurancepb.Client, "", "mine"); r.GetExecutionMetadata().GetWorker() != "unverified upload of ann" || len(w.heard[owner]) != 1 {
			t.Errorf("the hit is %v, and recorded are %v", r, w.heard[owner])
		}
		w.wants(mate, assurancepb.Client, "", mates)
		w.wants(other, assurancepb.Client, "", "")
		w.wants(owner, assurancepb.Execute, "", "")
		w.wants(owner, assurancepb.Unnamed, "", "")
		w.members[owner] = raftfsm.Teammate{Name: "ann"}
		w.wants(mate, assurancepb.Client, "", "")
		w.built()
		w.wants(owner, assurancepb.Client, "", "right")
	}
}

func TestARefusedOfferIsNoUpload(t *testing.T) {
	for _, origin := range []assurancepb.Origin{assurancepb.Unnamed, assurancepb.Execute} {
		w := newTeam(t, build.Agreed, true)
		if w.offer(owner, origin, "", w.made("mine")) == nil {
			t.Errorf("origin %d: taken", origin)
		}
		w.wants(owner, assurancepb.Client, "", "")
	}
}

func TestUploadsAreValidated(t *testing.T) {
	gone := cas.Of([]byte("gone")).Proto()
	withTree := func(tree *repb.Tree) func(*team, *repb.ActionResult) {
		return func(w *team, r *repb.ActionResult) {
			r.OutputDirectories = []*repb.OutputDirectory{{Path: "dir", TreeDigest: w.put(tree)}}
		}
	}
	twoRoots := func(w *team, r *repb.ActionResult) {
		hidden := &repb.Tree{Root: &repb.Directory{Symlinks: []*repb.SymlinkNode{{Name: "l", Target: "x"}}}}
		raw := slices.Concat(w.blobs[w.digest(w.put(hidden))], w.blobs[w.digest(w.put(&repb.Tree{Root: &repb.Directory{}}))])
		r.OutputDirectories = []*repb.OutputDirectory{{Path: "dir", TreeDigest: w.made(string(raw)).OutputFiles[0].Digest}}
	}
	for name, c := range map[string]struct {
		change func(*team, *repb.ActionResult)
		want   codes.Code
	}{
		"without its action": {func(w *team, _ *repb.ActionResult) { w.action = gone }, codes.OK},
		"inline output":      {func(_ *team, r *repb.ActionResult) { r.StdoutRaw = []byte("said") }, codes.OK},
		"an empty tree":      {withTree(&repb.Tree{Root: &repb.Directory{}}), codes.OK},
		"a missing file":     {func(_ *team, r *repb.ActionResult) { r.OutputFiles[0].Digest = gone }, codes.FailedPrecondition},
		"a missing stream":   {func(_ *team, r *repb.ActionResult) { r.StderrDigest = gone }, codes.FailedPrecondition},
		"missing in a tree":  {withTree(&repb.Tree{Root: &repb.Directory{Files: []*repb.FileNode{{Name: "f", Digest: gone}}}}), codes.FailedPrecondition},
		"an open tree":       {withTree(&repb.Tree{Root: &repb.Directory{Directories: []*repb.DirectoryNode{{Name: "d", Digest: gone}}}}), codes.InvalidArgument},
		"a bad name":         {withTree(&repb.Tree{Root: &repb.Directory{Symlinks: []*repb.SymlinkNode{{Name: "..", Target: "x"}}}}), codes.InvalidArgument},
		"two roots":          {twoRoots, codes.InvalidArgument},
		"an absolute path":   {func(_ *team, r *repb.ActionResult) { r.OutputFiles[0].Path = "/out" }, codes.InvalidArgument},
		"no digest":          {func(_ *team, r *repb.ActionResult) { r.OutputFiles[0].Digest = nil }, codes.InvalidArgument},
		"another content":    {func(_ *team, r *repb.ActionResult) { r.OutputFiles[0].Contents = []byte("x") }, codes.InvalidArgument},
		"of a worker": {func(w *team, _ *repb.ActionResult) {
			w.server.config.MayUpload = func(context.Context, build.ID) error { return visibility.ErrDenied }
		}, codes.PermissionDenied},
		"do_not_cache": {func(w *team, _ *repb.ActionResult) { w.action = w.put(&repb.Action{DoNotCache: true}) }, codes.InvalidArgument},
	} {
		w := newTeam(t, build.Agreed, false)
		r := w.made("mine")
		c.change(w, r)
		if err := w.offer(owner, assurancepb.Client, "", r); status.Code(err) != c.want {
			t.Errorf("%s: %v, want %v", name, err, c.want)
		}
		w.wants(owner, assurancepb.Client, "", map[bool]string{true: "mine"}[c.want == codes.OK])
	}
}

func TestOnlyAVerifiedBuildWithdraws(t *testing.T) {
	for verdict, want := range map[build.State]int{build.Agreed: 1, build.Unsampled: 0, build.NonDeterministic: 0} {
		w := newTeam(t, verdict, true)
		for _, r := range []*repb.ActionResult{w.made("right"), w.made("poison")} {
			w.must(w.offer(mate, assurancepb.Client, "", r))
			w.wants(owner, assurancepb.Client, "", string(w.blobs[w.digest(r.OutputFiles[0].Digest)]))
		}
		w.built()
		if w.withdrawn(owner) != want || w.withdrawn(mate) != want || (len(w.heard[owner][0].Build) > 0) != (want == 1) {
			t.Errorf("%v: the builder hears %v, and the uploader %v", verdict, w.heard[owner], w.heard[mate])
		}
		if err := w.offer(owner, assurancepb.Client, "", w.made("poison")); (err != nil) != (want == 1) {
			t.Errorf("%v: the same upload again: %v", verdict, err)
		}
	}
}

// gavel confirm follows these files. One that the farm has made too is right wherever it went.
func TestAWithdrawalNamesTheWrongFiles(t *testing.T) {
	w := newTeam(t, build.Agreed, true)
	r := w.made("poison")
	r.OutputFiles = append(r.OutputFiles, &repb.OutputFile{Path: "copy", Contents: []byte("right")}, &repb.OutputFile{Path: "empty", Digest: cas.Empty.Proto()})
	w.must(w.offer(mate, assurancepb.Client, "", r))
	w.wants(owner, assurancepb.Client, "", "poison")
	w.built()
	w.withdrawn(owner)
	if used := w.heard[owner][0]; len(used.Wrong) != 1 || used.Wrong[0].Path != "out" || used.Wrong[0].Digest != cas.Of([]byte("poison")).String() {
		t.Errorf("who has used it hears %v", used)
	}
}

func TestAnUploadAfterTheBuildIsCompared(t *testing.T) {
	w := newTeam(t, build.Agreed, false)
	w.built()
	w.must(w.offer(mate, assurancepb.Client, "", w.made("poison")))
	w.wants(mate, assurancepb.Client, "", "right")
	if w.withdrawn(mate) != 1 || !slices.Equal(w.heard[mate][0].Command, []string{"make"}) {
		t.Errorf("the uploader hears %v", w.heard[mate])
	}
}

// Nobody hears of a withdrawal that is not stored. If the process ends between the two, the next hit tells them.
func TestAWithdrawalIsStoredBeforeItIsTold(t *testing.T) {
	w := newTeam(t, build.Agreed, true)
	w.must(w.offer(mate, assurancepb.Client, "", w.made("poison")))
	note, tried := w.server.config.Note, false
	w.server.config.Note = func(_ context.Context, _ build.ID, u *gavelv1.UploadedResult) error {
		if j, err := w.server.readJudgement(keyOf(w.digest(w.action), (*build.ID)(u.Id))); j.GetDiffers() == "" {
			t.Errorf("it is told, and stored is %v, %v", j, err)
		}
		tried = true
		return errors.New("the process ends")
	}
	w.built()
	w.server.config.Note = note
	w.wants(mate, assurancepb.Client, "", "right")
	w.wants(mate, assurancepb.Client, "", "right")
	if !tried || len(w.heard[mate]) != 1 || w.withdrawn(mate) != 1 {
		t.Errorf("the uploader hears %v", w.heard[mate])
	}
}

func TestAVerifiedFailureWithdrawsASuccess(t *testing.T) {
	w := newTeam(t, build.Agreed, true)
	w.must(w.offer(mate, assurancepb.Client, "", w.made("right")))
	w.makes(pipeline.Unkept, "right")
	raw, command, err := w.Encoded(t.Context(), owner, w.digest(w.action))
	w.must(err)
	p, err := pipeline.Prepare(t.Context(), cas.InProcess{Store: w.View(owner)}, platform.Farm{}, raw, command)
	w.must(err)
	w.must(w.server.Keep(t.Context(), Query{Caller: owner, Action: w.digest(w.action)}, p, w.result))
	w.wants(mate, assurancepb.Client, "", "")
	if w.withdrawn(mate) != 1 || !strings.Contains(w.heard[mate][0].Differs, "exit code 0") {
		t.Errorf("the uploader hears %v", w.heard[mate])
	}
}

func TestWhatCountsAsADifference(t *testing.T) {
	w := newTeam(t, build.Agreed, false)
	link := &repb.ActionResult{OutputSymlinks: []*repb.OutputSymlink{{Path: "out", Target: "x"}}}
	at := func(path string, executable bool) *repb.ActionResult {
		r := w.made("a")
		r.OutputFiles[0].Path, r.OutputFiles[0].IsExecutable = path, executable
		return r
	}
	for what, c := range map[string]struct {
		upload, farm     *repb.ActionResult
		test             bool
		differs, decided bool
	}{
		"another file":       {w.made("a"), w.made("b"), false, true, true},
		"a lost bit":         {at("out", false), at("out", true), false, true, true},
		"an added bit":       {at("out", true), at("out", false), false, true, true},
		"a copy by Bazel 4":  {at("bazel-out/k8/a", false), at("bazel-out/k8/a", true), false, false, true},
		"a newer Bazel":      {at("bazel-out/k8/a", true), at("bazel-out/k8/a", false), false, false, true},
		"another report":     {w.made("a"), w.made("b"), true, false, true},
		"a test that failed": {w.made("a"), &repb.ActionResult{ExitCode: 1}, true, true, true},
		"a file more":        {w.made("a"), &repb.ActionResult{}, false, true, true},
		"a link for a file":  {link, w.made("a"), false, true, true},
		"a followed link":    {w.made("a"), link, false, false, false},
	} {
		n := name{Digest: w.digest(w.action)}
		u, _, err := w.server.validateUpload(t.Context(), w.server.config.readerOf(owner), Token{}, n, c.upload)
		w.must(err)
		farm, err := w.server.listingOf(t.Context(), owner, false, c.farm)
		w.must(err)
		if differs, decided := w.server.difference(t.Context(), n, u, farm, c.test, nil); (differs != "") != c.differs || decided != c.decided {
			t.Errorf("%s: %q, decided: %v", what, differs, decided)
		}
	}
}

func TestUploadsByBLAKE3(t *testing.T) {
	w := newTeam(t, build.Agreed, true)
	w.server.config.Names = blake3names.New(kvtest.Open(t), t.TempDir())
	own, blake3 := w.digest(w.action), blake3names.Of([]byte("the action"))
	r := &repb.ActionResult{OutputFiles: []*repb.OutputFile{{Path: "out", Contents: []byte("poison")}}}
	_, err := w.server.UpdateActionResult(w.from(owner, assurancepb.Client), &repb.UpdateActionResultRequest{ActionDigest: blake3.Proto(), DigestFunction: repb.DigestFunction_BLAKE3, ActionResult: r})
	w.must(err)
	for _, want := range []string{"poison", "right"} {
		r, err = w.server.GetActionResult(w.from(mate, assurancepb.Client), &repb.GetActionResultRequest{ActionDigest: blake3.Proto(), DigestFunction: repb.DigestFunction_BLAKE3})
		if err != nil || r.OutputFiles[0].Digest.Hash != blake3names.Of([]byte(want)).Hash {
			t.Errorf("a colleague gets %v, %v, want %q", r, err, want)
		}
		w.must(w.server.Keep(t.Context(), Query{Caller: owner, Action: own, Blake3: blake3}, nil, w.result))
	}
	if w.withdrawn(mate) != 1 {
		t.Errorf("the colleague hears %v", w.heard[mate])
	}
}

func TestAResultCountsWhileItsPlatformMeansTheSame(t *testing.T) {
	w := newTeam(t, build.Agreed, false)
	w.server.config.Platforms = func(build.ID) platform.Farm { return platform.Farm{} }
	at, err := w.server.config.Platforms(owner).Place(t.Context(), nil)
	w.must(err)
	for root, want := range map[string]string{at.Root: "right", "the image that the tag had": ""} {
		c := &checkedResult{Prepared: &pipeline.Prepared{Action: w.farms, Place: at}, result: w.result}
		c.Place.Root = root
		w.must(w.server.store(t.Context(), w.server.config.readerOf(owner), Query{Action: w.digest(w.action)}, c, true))
		w.wants(mate, assurancepb.Execute, "", want)
	}
}

// Otherwise an upload that a build in the old image has confirmed would answer, and nothing would compare it again.
func TestAnUploadCountsWhileItsTagStays(t *testing.T) {
	w, root := newTeam(t, build.Agreed, true), "sha256:old"
	w.server.config.Platforms = func(build.ID) platform.Farm {
		return platform.Farm{Images: func(context.Context, string) (platform.Image, error) { return platform.Image{Root: root}, nil }}
	}
	w.action = w.put(&repb.Action{Platform: &repb.Platform{Properties: []*repb.Platform_Property{{Name: "container-image", Value: "docker://tools:1"}}}})
	w.must(w.offer(owner, assurancepb.Client, "", w.made("mine")))
	w.wants(mate, assurancepb.Client, "", "mine")
	root = "sha256:new"
	w.wants(mate, assurancepb.Client, "", "")
	if open, err := w.server.unjudged(t.Context(), w.server.config.readerOf(mate), name{Digest: w.digest(w.action)}, "", true); len(open) > 0 || err != nil {
		t.Errorf("a build in the new image would judge %v, %v", open, err)
	}
	w.must(w.offer(owner, assurancepb.Client, "", w.made("mine")))
	w.wants(mate, assurancepb.Client, "", "mine")
	if slices.Equal(w.heard[mate][0].Id, w.heard[mate][1].Id) {
		t.Error("the uploads for both images have one judgement")
	}
}

func TestABuildOnOtherMachinesIsNotKept(t *testing.T) {
	for at, want := range map[[2]string]string{{"default", "gpu"}: "right", {"", "arm"}: "poison", {"large", ""}: "poison"} {
		w := newTeam(t, build.Agreed, true)
		w.must(w.offer(mate, assurancepb.Client, "", w.made("poison")))
		w.build.Terms.Kind = "gpu"
		w.server.config.Platforms = func(build.ID) platform.Farm {
			rows := []build.PlatformRow{{Name: "a", Value: "1", Means: build.MeansPool, To: "default"}, {Name: "b", Value: "1", Means: build.MeansKind, To: "gpu"}}
			return platform.Farm{Pools: []string{"default"}, Settings: build.Platforms{Rows: rows}}
		}
		asked := &repb.Platform{Properties: []*repb.Platform_Property{{Name: "a", Value: "1"}, {Name: "b", Value: "1"}}}
		place, err := w.server.config.Platforms(owner).Place(t.Context(), asked)
		w.must(err)
		place.Pool, place.Kind = at[0], at[1]
		p := &pipeline.Prepared{Action: w.farms, Platform: asked, Place: place}
		for _, r := range []*repb.ActionResult{w.result, {ExitCode: pipeline.Unkept, ExecutionMetadata: w.result.ExecutionMetadata}} {
			_ = w.server.Keep(t.Context(), Query{Caller: owner, Action: w.digest(w.action)}, p, r) // the look-up shows it
		}
		w.wants(mate, assurancepb.Client, "", want)
	}
}

// One coordinator takes the upload and is away while another withdraws it.
func TestAWithdrawalReachesAllCoordinators(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newTeam(t, build.Agreed, true)
		nodes := mirrortest.New(t, 3)
		var servers []*Server
		for _, n := range nodes {
			c := w.server.config
			c.Entries = OpenEntries(kvtest.Open(t), n.Mirror)
			servers = append(servers, New(c))
		}
		at := func(i, without int) {
			synctest.Wait()
			mirrortest.Without(nodes, without)
			w.server = servers[i]
		}
		at(0, 2)
		w.must(w.offer(mate, assurancepb.Client, "", w.made("poison")))
		w.wants(mate, assurancepb.Client, "", "poison")
		at(2, 0)
		w.built()
		at(0, 2)
		w.order.Pool = "another" // so the farm's result does not hide the upload
		w.wants(mate, assurancepb.Client, "", "")
		w.heard[mate] = w.heard[mate][:1]
		if w.withdrawn(mate) != 1 {
			t.Errorf("who has used it hears %v", w.heard[mate])
		}
	})
}

// Any bytes as a tree, or as a file of the cache, give an error or a value.
func FuzzUploads(f *testing.F) {
	tree, _ := proto.Marshal(&repb.Tree{Root: &repb.Directory{Symlinks: []*repb.SymlinkNode{{Name: "l", Target: "t"}}}})
	shown, _ := proto.Marshal(&gavelv1.UploadedResult{Differs: "x"})
	for _, seed := range [][]byte{tree, wire.Encode(&list{Uploads: []upload{{Name: "ann"}}}), wire.Encode(&kept{Test: true}), wire.Encode(&judgement{shown})} {
		f.Add(seed)
	}
	f.Add(append(wire.Encode(&list{Uploads: []upload{{Name: "ann"}}}), make([]byte, len(build.ID{}))...)) // an empty token
	f.Fuzz(func(t *testing.T, raw []byte) {
		w := &walk{ctx: context.Background(), from: exact{cas.Of(raw): raw}, listing: listing{leaves: map[string]leaf{}}}
		if err := w.output("dir", &repb.OutputDirectory{TreeDigest: cas.Of(raw).Proto()}); err == nil {
			for p := range w.leaves {
				if !strings.HasPrefix(p, "dir/") {
					t.Errorf("%q is outside the directory", p)
				}
			}
		}
		for _, r := range []wire.Record{&list{}, &kept{}, &judgement{}} {
			if wire.Decode(raw, r) == nil && !slices.Equal(wire.Encode(r), raw) {
				t.Errorf("%x is encoded as %x", raw, wire.Encode(r))
			}
		}
	})
}

// One stale result was uploaded for two actions. The record of answers knows uploads by their ids, so gavel confirm
// took them for one, and passed when a build had confirmed the right one.
func TestEqualUploadsOfTwoActionsHaveTwoIds(t *testing.T) {
	u := &upload{Content: build.ID{1}}
	a, b := u.toProto(name{Digest: cas.Of([]byte("a"))}, ""), u.toProto(name{Digest: cas.Of([]byte("b"))}, "")
	if slices.Equal(a.Id, b.Id) {
		t.Errorf("both have the id %x", a.Id)
	}
}
