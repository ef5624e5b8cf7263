//go:build linux

package diff_test

import (
	"archive/tar"
	"archive/zip"
	"bytes"
	"context"
	"crypto/md5"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"gavel/verify/diff"
)

// zipAll has members with one time.
func zipAll(items ...item) []byte {
	var out bytes.Buffer
	w := zip.NewWriter(&out)
	for _, x := range items {
		must(must(w.CreateHeader(&zip.FileHeader{Name: x.name, Method: zip.Deflate, Modified: jan2})).Write([]byte(x.content)))
	}
	done(w.Close())
	return out.Bytes()
}

// imageOf is an OCI layout of one layer, whose names are digests.
func imageOf(layer []byte, created string) map[string]string {
	out := map[string]string{"oci-layout": `{"imageLayoutVersion":"1.0.0"}`}
	put := func(kind string, b []byte) map[string]any {
		sum := fmt.Sprintf("%x", sha256.Sum256(b))
		out["blobs/sha256/"+sum] = string(b)
		return map[string]any{"mediaType": "application/vnd.oci.image." + kind, "digest": "sha256:" + sum, "size": len(b)}
	}
	packed := gzipOf(layer, 6, nil)
	base := put("layer.v1.tar", tarOf(item{name: "etc/base", content: "the same"}, item{name: "etc/more", content: "the same"}))
	top := put("layer.v1.tar+gzip", packed)
	config := put("config.v1+json", must(json.Marshal(map[string]any{"created": created, "os": "linux", "rootfs": map[string]any{"type": "layers", "diff_ids": []string{base["digest"].(string), fmt.Sprintf("sha256:%x", sha256.Sum256(layer))}}})))
	manifest := put("manifest.v1+json", must(json.Marshal(map[string]any{"schemaVersion": 2, "config": config, "layers": []any{base, top}})))
	out["index.json"] = string(must(json.MarshalIndent(map[string]any{"schemaVersion": 2, "manifests": []any{manifest}}, "", "  ")))
	return out
}

func tarOfAll(files map[string]string) []byte {
	var items []item
	for name, content := range files {
		items = append(items, item{name: name, content: content})
	}
	slices.SortFunc(items, func(a, b item) int { return strings.Compare(a.name, b.name) })
	return tarOf(items...)
}

// Digests of different files were once reported as causes of their own, and called random.
func TestDigestsFollowFromWhatTheyName(t *testing.T) {
	when := map[bool]string{false: "built 2026-12-18\n", true: "built 2026-12-19, and then some more\n"}
	deb := func(b bool) []byte {
		sums := fmt.Sprintf("%x  usr/share/when\n%x  usr/share/same\n", md5.Sum([]byte(when[b])), md5.Sum([]byte("same")))
		size := 1
		data := tarOf(item{name: "usr/share/when", content: when[b]}, item{name: "usr/share/same", content: "same"}, item{name: "usr/share/log", content: strings.Repeat("x", 2000*len(when[b]))})
		size += (2000*len(when[b]) + 1023) / 1024
		control := tarOf(item{name: "control", content: fmt.Sprintf("Package: demo\nInstalled-Size: %d\n", size)}, item{name: "md5sums", content: sums})
		return append(arOf(jan2, "100644", "control.tar.xz", xzOf(control)), arOf(jan2, "100644", "data.tar.xz", xzOf(data))[8:]...)
	}
	wheel := func(b bool) []byte {
		sum := sha256.Sum256([]byte(when[b]))
		return zipAll(item{name: "demo/when.py", content: when[b]}, item{name: "demo.dist-info/RECORD",
			content: fmt.Sprintf("demo/when.py,sha256=%s,%d\ndemo.dist-info/RECORD,,\n", base64.RawURLEncoding.EncodeToString(sum[:]), len(when[b]))})
	}
	jar := func(b bool) []byte {
		sum := sha256.Sum256([]byte(when[b]))
		return zipAll(item{name: "META-INF/MANIFEST.MF", content: fmt.Sprintf("Manifest-Version: 1.0\r\n\r\nName: when\r\nSHA-256-Digest: %s\r\n\r\n", base64.StdEncoding.EncodeToString(sum[:]))}, item{name: "when", content: when[b]})
	}
	sums := func(b bool) []byte {
		return tarOf(item{name: "SHA256SUMS", content: fmt.Sprintf("%x  when\n", sha256.Sum256([]byte(when[b])))}, item{name: "when", content: when[b]})
	}
	image := func(b bool) []byte {
		return tarOfAll(imageOf(tarOf(item{name: "when", content: when[b]}), "2026-01-02T03:04:05Z"))
	}
	for name, make := range map[string]func(bool) []byte{"wheel": wheel, "jar": jar, "sums": sums, "image": image} {
		r := explain(t, make(false), make(true))
		if got := causes(r); len(got) > 0 {
			t.Errorf("%s: %v", name, got)
		}
		for _, l := range r.Leaves() {
			if d := l.Chain[len(l.Chain)-1]; !d.Follows && (l.Finding == nil || l.Finding.Cause != diff.Timestamp && !strings.Contains(l.Finding.A+l.Finding.B, "some more")) {
				t.Errorf("%s: %s: %+v", name, d.Name, l.Finding)
			}
		}
	}
	for _, l := range explain(t, deb(false), deb(true)).Leaves() {
		if d := l.Chain[len(l.Chain)-1]; (d.Name == "md5sums" || d.Name == "control") && !d.Follows {
			t.Errorf("%s: %+v", d.Name, l.Finding)
		}
	}
}

// A digest that belongs to no content is reported, even next to others that follow from files.
func TestADigestOfNothingIsShown(t *testing.T) {
	sums := func(content, other string) []byte {
		return tarOf(item{name: "SHA256SUMS", content: fmt.Sprintf("%x  when\n%x  other\n", sha256.Sum256([]byte(content)), sha256.Sum256([]byte(other)))}, item{name: "when", content: content})
	}
	r := explain(t, sums("2026-12-18", "a"), sums("2026-12-19", "b"))
	if !has(r, "SHA256SUMS", diff.Unknown, "line 2") || has(r, "SHA256SUMS", diff.Unknown, "line 1:") {
		t.Errorf("%+v", r.Differences[0].Members[0])
	}
}

// In two images that differ only in a file's time, blobs with digests as names are paired by their
// content, in an archive and in a directory.
func TestMembersWithDigestsForNames(t *testing.T) {
	late := func(h *tar.Header) { h.ModTime = jan9 }
	a := imageOf(tarOf(item{name: "app", content: "x"}), "2026-01-02T03:04:05Z")
	b := imageOf(tarOf(item{name: "app", content: "x", change: late}), "2026-01-09T03:04:05Z")
	inDirs, err := compareDirs(t, plant(t, a), plant(t, b))
	if err != nil {
		t.Fatal(err)
	}
	x, y := must(diff.OpenDir(plant(t, map[string]string{"i.tar": string(tarOfAll(a))}))), must(diff.OpenDir(plant(t, map[string]string{"i.tar": string(tarOfAll(b))})))
	defer x.Close()
	defer y.Close()
	inTars := must(diff.Trees(context.Background(), "a", "b", x, y, diff.Options{}))
	for name, r := range map[string]*diff.Report{"directories": inDirs, "archives": inTars} {
		var text strings.Builder
		done(r.Text(&text))
		if !slices.Equal(r.Causes, []diff.Cause{diff.Timestamp}) || !strings.Contains(text.String(), "mtime in the tar header") {
			t.Errorf("%s:\n%s", name, text.String())
		}
	}
}

// An additional line in a list of checksums follows from a file that only one side has.
func TestALineOfAFileThatOneSideHas(t *testing.T) {
	files := map[string]string{"a": "one", "SHA256SUMS": fmt.Sprintf("%x  a\n", sha256.Sum256([]byte("one")))}
	more := map[string]string{"a": "one", "b": "two", "SHA256SUMS": files["SHA256SUMS"] + fmt.Sprintf("%x  b\n", sha256.Sum256([]byte("two")))}
	inDirs, err := compareDirs(t, plant(t, files), plant(t, more))
	if err != nil {
		t.Fatal(err)
	}
	for _, l := range slices.Concat(inDirs.Leaves(), explain(t, tarOfAll(files), tarOfAll(more)).Leaves()) {
		if d := l.Chain[len(l.Chain)-1]; !d.Follows && (l.Finding == nil || l.Finding.Cause != diff.Content) {
			t.Errorf("%s: %+v", d.Name, l.Finding)
		}
	}
}

// If a directory's name is a digest, its equal content is found under the new name too.
func TestEqualContentBelowAnotherDigest(t *testing.T) {
	layer := func(id string, mtime string) []byte {
		id = strings.Repeat(id, 32)
		return tarOfAll(map[string]string{id + "/VERSION": "1.0", id + "/json": `{"id":"` + id + `","created":"` + mtime + `"}`, "repositories": `{"demo":"` + id + `"}`})
	}
	a, b := plant(t, map[string]string{"i": string(layer("0a", "2026-12-18"))}), plant(t, map[string]string{"i": string(layer("1b", "2026-12-19"))})
	if r, err := compareDirs(t, a, b); err != nil || !slices.Equal(r.Causes, []diff.Cause{diff.Timestamp}) {
		t.Errorf("%v: %+v", err, r)
	}
}

// Bundlers put the first digits of a digest into file names, and pages refer to these names.
func TestShortDigestsInNames(t *testing.T) {
	site := func(name, when string) string {
		return plant(t, map[string]string{"index.html": "<p>demo</p>\n<script src=\"/main." + name + ".js\"></script>\n", "main." + name + ".js": "var built = '" + when + "'\n"})
	}
	r, err := compareDirs(t, site("0a1b2c3d", "2026-12-18"), site("f1b2c3d4", "2026-12-19"))
	if err != nil || !slices.Equal(r.Causes, []diff.Cause{diff.Timestamp}) {
		t.Errorf("%v: %+v", err, r)
	}
}

// The commit that git archive writes into a tar.
func TestCommitInATar(t *testing.T) {
	archive := func(commit string) []byte {
		return tarOf(item{name: "pax_global_header", change: func(h *tar.Header) {
			*h = tar.Header{Typeflag: tar.TypeXGlobalHeader, PAXRecords: map[string]string{"comment": commit}}
		}}, item{name: "a", content: "x"})
	}
	r := explain(t, archive(strings.Repeat("0a", 20)), archive(strings.Repeat("1b", 20)))
	if !slices.ContainsFunc(r.Leaves(), func(l diff.Leaf) bool { return l.Finding != nil && l.Finding.Cause == diff.Commit }) {
		t.Errorf("%+v", r.Differences[0])
	}
}

func FuzzListings(f *testing.F) {
	sum := fmt.Sprintf("%x  when\n", sha256.Sum256([]byte("a")))
	f.Add([]byte("a"), []byte("b"), []byte(sum), []byte(sum))
	f.Add([]byte("a"), []byte("b"), []byte("Manifest-Version: 1.0\n\nName: x\n y\n"), []byte("Installed-Size: 7\n"))
	f.Fuzz(func(t *testing.T, a, b, x, y []byte) {
		p, q := tarOf(item{name: "list", content: string(x)}, item{name: "when", content: string(a)}), tarOf(item{name: "list", content: string(y)}, item{name: "when", content: string(b)})
		d, err := diff.Files(context.Background(), "f", "f", blob(p), blob(q), diff.Options{})
		if err != nil || (d == nil) != bytes.Equal(p, q) {
			t.Fatalf("%+v, %v", d, err)
		}
		if d != nil {
			sound(t, d)
		}
	})
}
