package downloadcache

import (
	"bytes"
	"context"
	"crypto"
	"encoding/base64"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	rapb "github.com/bazelbuild/remote-apis/build/bazel/remote/asset/v1"
	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/timestamppb"

	"gavel/cas"
	"gavel/cas/blake3names"
	"gavel/cas/disk"
	"gavel/cas/visibility"
	"gavel/coordinator/mirror"
	"gavel/coordinator/mirroredrows"
	"gavel/internal/store/kv"
	"gavel/internal/store/oldstore/oldrows"
	"gavel/internal/store/rows"
	"gavel/internal/testkit/kvtest"
	"gavel/internal/testkit/mirrortest"
	"gavel/raftfsm"
	"gavel/raftfsm/build"
	"gavel/raftfsm/wire"
)

var ann, bob, job, stranger = build.ID{1}, build.ID{2}, build.ID{3}, build.ID{4}

const address = "https://user:secret@files.example/a.tar"

// world is a server on a disk store. Its calls are made by who.
type world struct {
	*testing.T
	*Server
	store    *disk.Store
	accounts *visibility.Accounts
	who      build.ID
	teams    map[build.ID]raftfsm.Teammate
}

func newWorld(t *testing.T) *world {
	w := &world{T: t, who: ann, teams: map[build.ID]raftfsm.Teammate{ann: {Team: "t"}, bob: {Team: "t"}, job: {Team: "t", Isolated: true}}}
	db := kvtest.Open(t)
	var err error
	w.store, err = disk.OpenIn(db, kv.Blobs, t.TempDir(), disk.Options{})
	w.check(err)
	t.Cleanup(func() { w.store.Close() })
	w.accounts = visibility.NewAccounts(db)
	w.Server = New(Config{
		Records: OpenRecords(db, nil), Blobs: w, Blake3: blake3names.New(db, t.TempDir()), Log: slog.New(slog.DiscardHandler),
		Caller:   func(context.Context) (build.ID, error) { return w.who, nil },
		Teammate: func(id build.ID, _ string) raftfsm.Teammate { return w.teams[id] },
		SizeOf:   func(_ build.ID, hash string) (int64, bool, error) { return w.store.SizeOf(hash) },
	})
	return w
}

func (w *world) View(id build.ID) cas.Store     { return visibility.NewView(w.store, w.accounts, id) }
func (w *world) Access() visibility.Access      { return w.accounts }
func (w *world) AccountOf(id build.ID) build.ID { return build.ID{id[0]} }
func (w *world) Share(ctx context.Context, id build.ID, ds []cas.Digest) error {
	return w.accounts.Grant(ctx, id, ds)
}

func (w *world) check(err error) {
	w.Helper()
	if err != nil {
		w.Fatal(err)
	}
}

func (w *world) as(who build.ID) *world { w.who = who; return w }

func (w *world) upload(content string) *repb.Digest {
	w.Helper()
	d := cas.Of([]byte(content))
	w.check(w.View(w.who).Put(w.Context(), d, strings.NewReader(content)))
	return d.Proto()
}

// qualifiers reads NAME=VALUE.
func qualifiers(pairs ...string) (all []*rapb.Qualifier) {
	for _, pair := range pairs {
		name, value, _ := strings.Cut(pair, "=")
		all = append(all, &rapb.Qualifier{Name: name, Value: value})
	}
	return all
}

func sri(name, content string) string {
	h := crypto.Hash.New(functions[name])
	io.WriteString(h, content)
	return "checksum.sri=" + name + "-" + base64.StdEncoding.EncodeToString(h.Sum(nil))
}

func (w *world) pushes(content, uri string, with ...string) {
	w.Helper()
	_, err := w.PushBlob(w.Context(), &rapb.PushBlobRequest{Uris: []string{uri}, Qualifiers: qualifiers(with...), BlobDigest: w.upload(content)})
	w.check(err)
}

// gets fetches and reads a blob. want is its content, or the code of the error.
func (w *world) gets(want any, uri string, with ...string) {
	w.Helper()
	w.answers(want, &rapb.FetchBlobRequest{Uris: []string{uri}, Qualifiers: qualifiers(with...)})
}

func (w *world) answers(want any, q *rapb.FetchBlobRequest) {
	w.Helper()
	a, err := w.FetchBlob(w.Context(), q)
	var got any = status.Code(err)
	if err == nil {
		content, err := cas.ReadAll(w.Context(), w.View(w.who), cas.Digest{Hash: a.BlobDigest.Hash, Size: a.BlobDigest.SizeBytes})
		w.check(err)
		got = string(content)
	}
	if got != want || strings.Contains(fmt.Sprint(err), "secret") {
		w.Errorf("%v: got %v (%v), want %v", q, got, err, want)
	}
}

func TestFetchByChecksumFindsOnlyWhatTheCallerReads(t *testing.T) {
	for _, inService := range []bool{false, true} {
		w := newWorld(t)
		if inService {
			w.config.SizeOf = w.accounts.SizeOf
		}
		var many []cas.Content // so that they go into a pack, and their grants into a list
		for i := range 300 {
			b := fmt.Append(nil, "packed ", i)
			many = append(many, cas.Content{Digest: cas.Of(b), Data: b})
		}
		w.check(cas.PutAll(t.Context(), w.View(ann), many)[7])
		w.upload("alone")
		for _, content := range []string{"alone", "packed 7"} {
			w.as(ann).gets(content, address, sri("sha256", content), "resource_type=application/x-tar")
			w.gets(content, address, sri("sha1", "other")+" md5-x "+strings.TrimPrefix(sri("sha256", content), "checksum.sri="))
			w.gets(codes.NotFound, address, sri("sha256", content), "vcs.commit=1")
			w.as(bob).gets(codes.NotFound, address, sri("sha256", content))
		}
		w.gets("", address, sri("sha256", ""))
	}
}

func TestPushedNames(t *testing.T) {
	w := newWorld(t)
	w.pushes("one", address, "http_header:Authorization=secret", "bazel.canonical_id=secret")
	w.pushes("branch", address, "vcs.branch=b", "directory=d")
	w.gets("one", address, "http_header_url:0:A=1", "http_header_url:0:A=2", "bazel.auth_headers={}", "bazel.canonical_id=other")
	w.gets("branch", address, "directory=d", "vcs.branch=b")
	w.gets(codes.NotFound, address, "vcs.branch=b")
	w.gets("one", address, sri("sha512", "one"))
	w.gets(codes.NotFound, address, sri("sha512", "two"))
	w.gets(codes.NotFound, address, sri("sha256", "two"))
	w.answers("one", &rapb.FetchBlobRequest{Uris: []string{"https://mirror.example/a.tar", address}})
	w.answers(codes.NotFound, &rapb.FetchBlobRequest{Uris: []string{address}, InstanceName: "other"})
	w.answers(codes.NotFound, &rapb.FetchBlobRequest{Uris: []string{address}, OldestContentAccepted: timestamppb.New(time.Now().Add(time.Hour))})
	if a, err := w.FetchBlob(t.Context(), &rapb.FetchBlobRequest{Uris: []string{address}, DigestFunction: repb.DigestFunction_BLAKE3}); a.GetBlobDigest().GetHash() != blake3names.Of([]byte("one")).Hash {
		t.Errorf("by BLAKE3: %v, %v", a, err)
	}
	w.pushes("two", address)
	w.gets("two", address)
	w.check(w.config.Records.set.Table.Scan(t.Context(), nil, func(r rows.Row) error {
		if bytes.Contains(r.Content, []byte("secret")) {
			t.Errorf("a password is stored: %q", r.Content)
		}
		return nil
	}))
}

func TestWhoGetsWhatWasPushed(t *testing.T) {
	w := newWorld(t)
	w.as(ann).pushes("ann's", address)
	w.as(job).gets("ann's", "urn:other", sri("sha256", "ann's"))
	w.pushes("the job's", address)
	w.gets("the job's", address)
	w.as(bob).gets("ann's", address)
	w.gets(codes.NotFound, address, sri("sha256", "the job's"))
	w.as(build.ID{ann[0], 1}).gets(codes.NotFound, address) // another user of the account
	w.as(stranger).gets(codes.NotFound, address)
	w.gets(codes.NotFound, address, sri("sha256", "ann's"))
	w.as(bob).pushes("bob's", address)
	w.as(ann).gets("bob's", address)
	delete(w.teams, bob)
	w.gets("ann's", address)
}

func TestBadRequests(t *testing.T) {
	w := newWorld(t)
	foreign, own, uris := w.as(stranger).upload("foreign"), w.as(ann).upload("own"), []string{address}
	for what, q := range map[string]*rapb.PushBlobRequest{
		"no URI":              {BlobDigest: own},
		"no digest":           {Uris: uris},
		"another's blob":      {Uris: uris, BlobDigest: foreign},
		"another's reference": {Uris: uris, BlobDigest: own, ReferencesBlobs: []*repb.Digest{foreign}},
		"no directory":        {Uris: uris, BlobDigest: own, ReferencesDirectories: []*repb.Digest{own}},
		"a wrong checksum":    {Uris: uris, BlobDigest: own, Qualifiers: qualifiers(sri("sha256", "other"))},
		"a short checksum":    {Uris: uris, BlobDigest: own, Qualifiers: qualifiers("checksum.sri=sha256-AAAA")},
		"an unknown checksum": {Uris: uris, BlobDigest: own, Qualifiers: qualifiers("checksum.sri=md5-AAAA")},
		"a qualifier twice":   {Uris: uris, BlobDigest: own, Qualifiers: qualifiers("a=1", "a=1")},
		"MD5":                 {Uris: uris, BlobDigest: own, DigestFunction: repb.DigestFunction_MD5},
	} {
		if _, err := w.PushBlob(t.Context(), q); status.Code(err) != codes.InvalidArgument {
			t.Errorf("%s: %v", what, err)
		}
	}
	w.gets(codes.NotFound, address)
}

func TestDirectories(t *testing.T) {
	w := newWorld(t)
	directory := func(m *repb.Directory) *repb.Digest { raw, _ := proto.Marshal(m); return w.upload(string(raw)) }
	file := cas.Of([]byte("file"))
	below := directory(&repb.Directory{Files: []*repb.FileNode{{Name: "f", Digest: file.Proto()}}, Symlinks: []*repb.SymlinkNode{{Name: "l", Target: "/usr"}}})
	q := &rapb.PushDirectoryRequest{Uris: []string{address}, RootDirectoryDigest: directory(&repb.Directory{Directories: []*repb.DirectoryNode{{Name: "d", Digest: below}}})}
	if _, err := w.PushDirectory(t.Context(), q); status.Code(err) != codes.InvalidArgument {
		t.Errorf("without its file: %v", err)
	}
	w.upload("file")
	_, err := w.PushDirectory(t.Context(), q)
	w.check(err)
	w.as(bob).gets(codes.NotFound, address)
	a, err := w.FetchDirectory(t.Context(), &rapb.FetchDirectoryRequest{Uris: q.Uris})
	w.check(err)
	if _, err := cas.ReadAll(t.Context(), w.View(bob), file); err != nil || !proto.Equal(a.RootDirectoryDigest, q.RootDirectoryDigest) || a.Uri != address {
		t.Errorf("a colleague gets %v, and its file: %v", a, err)
	}
}

func TestNamesEnd(t *testing.T) {
	w := newWorld(t)
	for hours, want := range map[time.Duration]any{1: "a", -1: codes.NotFound} {
		_, err := w.PushBlob(t.Context(), &rapb.PushBlobRequest{Uris: []string{address}, BlobDigest: w.upload("a"), ExpireAt: timestamppb.New(time.Now().Add(hours * time.Hour))})
		w.check(err)
		w.gets(want, address)
	}
	w.pushes("b", address)
	w.check(w.config.Records.Sweep(t.Context(), time.Now().Add(-time.Hour)))
	w.gets("b", address)
	kept := w.store
	w.store = newWorld(t).store
	w.gets(codes.NotFound, address)
	w.store = kept
	w.check(w.config.Records.Sweep(t.Context(), time.Now().Add(time.Hour)))
	w.gets(codes.NotFound, address)
}

func TestNamesAreBounded(t *testing.T) {
	w := newWorld(t)
	w.pushes("a", address)
	keys := keysOf(caller{reader: ann}.namespaces(true), []build.ID{subject{}.name(address)})
	key, _ := rows.AssetKeys.Parse(keys[0])
	table := w.config.Records.set.Table
	for i := range maxPerShard {
		w.check(table.Put(rows.Row{Key: fmt.Append(key[:shardBytes:shardBytes], i)}))
	}
	w.pushes("b", address)
	w.check(table.Change([][]byte{key}, func(int, *rows.Row) *rows.Row { return nil }))
	if _, err := w.PushBlob(t.Context(), &rapb.PushBlobRequest{Uris: []string{address}, BlobDigest: w.upload("a")}); status.Code(err) != codes.ResourceExhausted {
		t.Errorf("a new name above the limit: %v", err)
	}
}

func TestAllCoordinatorsHaveTheNewestPush(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w, nodes := newWorld(t), mirrortest.New(t, 4)
		var records []*Records
		for _, n := range nodes[:3] { // the last runs an earlier release
			records = append(records, OpenRecords(kvtest.Open(t), n.Mirror))
		}
		for i, content := range []string{"old", "new"} {
			w.config.Records = records[i]
			w.pushes(content, address)
		}
		w.config.Records = records[2]
		w.gets("new", address)
		w.check(records[0].Sweep(t.Context(), time.Now().Add(time.Hour)))
		nodes[1].Stopped.Store(true)
		w.check(nodes[0].CopyAll(t.Context()))
		w.config.Records = &Records{mirroredrows.Open(assets, records[0].set.Table, nil)}
		w.gets("new", address)
	})
}

// The files of a release come over, and replace only earlier pushes.
func TestPushesInFilesAreMoved(t *testing.T) {
	w, db, dir := newWorld(t), kvtest.Open(t), t.TempDir()
	rs, keys := OpenRecords(db, nil), keysOf([]build.ID{ann}, []build.ID{bob})
	path := filepath.Join(dir, "assets", keys[0])
	w.check(os.MkdirAll(filepath.Dir(path), 0o755))
	for _, c := range []struct{ pushed, want int64 }{{5, 5}, {3, 5}, {7, 7}} {
		w.check(os.WriteFile(path, wire.Encode(&record{rule: strings.Repeat("r", int(c.pushed)), pushedMicros: c.pushed, content: cas.Empty}), 0o600))
		w.check(oldrows.Move(t.Context(), dir, db, nil))
		if got, err := rs.get(t.Context(), keys); err != nil || got[0] == nil || got[0].pushedMicros != c.want {
			t.Errorf("%+v: %+v, %v", c, got, err)
		}
	}
}

// What a peer sends is refused, or is given to others as it came.
func FuzzRecordCopy(f *testing.F) {
	key, whole := keysOf([]build.ID{ann}, []build.ID{bob})[0], wire.Encode(&record{pushedMicros: 1, content: cas.Empty, blobs: []cas.Digest{cas.Of([]byte("a"))}})
	f.Add(key, whole)
	f.Add(key, whole[1:])
	f.Add("../"+key, whole)
	f.Fuzz(func(t *testing.T, key string, sent []byte) {
		rs := OpenRecords(kvtest.Open(t), nil).set
		if rs.Put(t.Context(), []mirror.Item{{Key: key, Content: bytes.NewReader(sent)}}) != nil {
			return
		}
		r, _, err := rs.Open(t.Context(), key, 0)
		if err != nil || !filepath.IsLocal(key) {
			t.Fatalf("%q: %v", key, err)
		}
		if got, _ := io.ReadAll(r); !bytes.Equal(got, sent) {
			t.Errorf("%x is given to others as %x", sent, got)
		}
	})
}

func FuzzChecksums(f *testing.F) {
	f.Add(strings.TrimPrefix(sri("sha256", "a"), "checksum.sri=") + "?x sha1-")
	f.Fuzz(func(t *testing.T, text string) {
		all, err := parseChecksums(text)
		(subject{checksums: all}).sums()
		if (err == nil) != (len(all) > 0) {
			t.Errorf("%d checksums, %v", len(all), err)
		}
	})
}
