package main

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"gavel/api/client/release"
	"gavel/cas"
	"gavel/internal/proof/lineage"
	"gavel/internal/proof/webreport"
	"gavel/internal/release/verifying"
	"gavel/internal/testkit/audittest"
	"gavel/internal/testkit/files"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/packageregistry"
	"gavel/internal/testkit/prooftest"
	"gavel/internal/testkit/releasetest"
	"gavel/verify/dossier"
)

// published is a release on its way to a reader. A row of the table changes one part of it.
type published struct {
	*testing.T
	project *releasetest.Project
	release *releasetest.Release
	proof   *lineage.Proof
	// The reader has these.
	folder, clone string
	status        []byte
}

// scope says which checkers can see what is wrong with a release.
type scope int

const (
	nothing   scope = iota
	inFolder        // only the check of the whole folder
	withClone       // the check of the file against its tag too
	inProof         // also the checkers without a clone
)

// evidenceRow is a row of the table of evidence for releases.
type evidenceRow struct {
	order releasetest.Order
	// before, proved and after are called before the build, when the proof is gathered, and when it is published.
	before        func(*published, *releasetest.Order)
	proved, after func(*published)
	wrong         scope
	says          string // the check of the folder
	needsClone    bool   // the page, which has the folder and the farm's id, cannot see what is wrong
}

func releaseTable() map[string]evidenceRow {
	forged, priced := prooftest.Files{"out/linux/app": "other bytes"}, audittest.Script{Priced: true}
	pointer := map[string]string{"sample.txt": fmt.Sprintf("version https://git-lfs.github.com/spec/v1\noid %s\nsize 3\n", cas.Of([]byte("big")).OCI())}
	reviewed := fmt.Sprintf(`{"config":{"digest":%q}}`, cas.Of([]byte("the reviewed image")).OCI())
	write := func(content map[string]string) func(*published) {
		return func(p *published) { files.Write(p, p.folder, content) }
	}
	return map[string]evidenceRow{
		"sound":             {says: "count: 3 machines of 1 operator"},
		"a flat download":   {order: releasetest.Order{Release: releasetest.Flat}, says: "3 files of the recipe"},
		"two outvote one":   {order: releasetest.Order{Forged: forged}, wrong: withClone, says: "is disputed"},
		"many outvote one":  {order: releasetest.Order{Forged: forged, Script: priced}, says: "dissent: in job build"},
		"no clock varied":   {says: "note: no validator was asked to build with a different date"},
		"the clock skipped": {order: releasetest.Order{Release: "vary-clock = true"}, wrong: withClone, says: "without varying the clock", needsClone: true},
		"a fork": {wrong: withClone, says: "but the proof is for commit", needsClone: true, after: func(p *published) {
			theirs := releasetest.New(p.T, p.project.Farm)
			theirs.Release(releasetest.Order{Files: map[string]string{"README": "the project itself"}})
			p.clone = theirs.Clone
		}},
		"debug copied over": {after: write(map[string]string{"out/linux/app": "with symbols"}), wrong: withClone, says: `"out/linux/app" has the content of the released file "out/debug/app"`},
		"script and list replaced": {wrong: inFolder, says: `"SHA256SUMS" does not match the proof: its line 2`, after: func(p *published) {
			sum := func(text string) string { return cas.Of([]byte(text)).Hash }
			list := strings.Replace(string(p.read(verifying.SumsName)), sum("the script"), sum("a backdoor"), 1)
			write(map[string]string{"out/install.sh": "a backdoor", verifying.SumsName: list})(p)
		}},
		"another image at the address": {
			order:  releasetest.Order{Release: fmt.Sprintf("images = ['docker://registry.invalid/tools@%s']", cas.Of([]byte(reviewed)).OCI())},
			proved: func(p *published) { p.proof.Release.Manifests = [][]byte{[]byte(reviewed)} }, wrong: withClone, says: "does not lead to the pinned image",
			needsClone: true,
		},
		"a pointer, recipe 1": {order: releasetest.Order{Files: pointer, Recipe: 1}, says: "sample.txt (the content came from LFS storage"},
		"a pointer, recipe 2": {order: releasetest.Order{Files: pointer, Recipe: 2}},
		"withdrawn": {order: releasetest.Order{Script: priced}, wrong: inProof, says: "was withdrawn", after: func(p *published) {
			_, err := p.project.World.Challenge(p.release.Build, audittest.FindsOther)
			p.must(err)
			p.status = p.project.All().Status
		}},
		"builder revoked": {wrong: withClone, says: "that worker built it", after: func(p *published) {
			w := p.project.World
			p.must(w.Revoke(w.Worker(prooftest.Transcript(&p.proof.Builds[0]).Build.Attempts[0].Worker)))
			p.status = p.project.All().Status
		}},
		"builder revoked after a new key": {wrong: withClone, says: "that worker built it", after: func(p *published) {
			w := p.project.World
			builder := w.Worker(prooftest.Transcript(&p.proof.Builds[0]).Build.Attempts[0].Worker)
			p.must(w.Rotate(builder, builder))
			p.must(w.Revoke(builder))
			p.status = p.project.All().Status
		}},
		"another Go proxy": {says: "1 package", before: func(p *published, o *releasetest.Order) {
			o.Files = map[string]string{"go.mod": "module app\n\ngo 1.20\n\nrequire example.org/lib v1.0.0\n", "go.sum": p.useProxy(false)}
			o.Job = "lock = ['go.sum']"
		}, after: func(p *published) { p.useProxy(true) }},
		"restored": {says: "the commit accepts recovery", before: func(p *published, o *releasetest.Order) {
			id, _, err := p.project.World.Recovered()
			p.must(err)
			o.Release = fmt.Sprintf("recoveries = ['%x']", id)
		}, proved: func(p *published) {
			_, list, err := p.project.World.Recovered()
			p.must(err)
			p.proof.Status = list
		}},
		"in a subdirectory": {order: releasetest.Order{Dir: "apps/one"}, says: "is the whole release of the project apps/one in tag v1"},
		"a long status list": {wrong: inProof, says: "status list", proved: func(p *published) {
			p.proof.Status = bytes.Replace(p.proof.Status, []byte(`"events":[`), []byte(`"events":[{}`+strings.Repeat(",{}", 1<<20)), 1)
		}},
	}
}

// The first line promised more than the proof held, and some honest releases failed. This is the part of the table of
// evidence for releases. A checker without a clone must never say plainly "verified".
func TestAllCheckersGiveTheSameAnswersOnAReleaseToo(t *testing.T) {
	longtest.Slow(t)
	for name, row := range releaseTable() {
		t.Run(name, func(t *testing.T) {
			p := row.publish(t)
			app := filepath.Join(p.folder, p.release.Commit.Place("v1", p.release.Commit.Jobs[0], "out/linux/app"))
			request, flags := release.Request{Clone: p.clone}, []string{}
			if p.status != nil {
				request.Status = filepath.Join(t.TempDir(), dossier.FileStatus)
				p.must(os.WriteFile(request.Status, p.status, 0o600))
				flags = append(flags, "--status", request.Status)
			}
			for name, sees := range map[string]scope{p.folder: inFolder, app: withClone} {
				status, said := verify(t, append(flags, name, "--source", p.clone, "--release", "v1")...)
				request.File = name
				report, err := release.Check(t.Context(), request)
				p.must(err)
				want := row.wrong < sees
				if status != map[bool]int{true: exitGood, false: exitBad}[want] || report.Verified() != want || !strings.HasPrefix(said, report.Text) {
					t.Errorf("gavel verify ends with %d:\n%s\nrelease.Check says:\n%s", status, said, report.Text)
				}
				if sees == inFolder && !strings.Contains(said, row.says) {
					t.Errorf("the report lacks %q:\n%s", row.says, said)
				}
			}
			p.checkWithoutClone(app, flags, row.wrong < inProof)
			p.dropFolder(row.wrong == nothing || row.needsClone)
		})
	}
}

func (row evidenceRow) publish(t *testing.T) *published {
	p := &published{T: t, project: releasetest.New(t, prooftest.New(t))}
	if row.before != nil {
		row.before(p, &row.order)
	}
	p.release, p.clone = p.project.Release(row.order), p.project.Clone
	p.proof = p.release.Proof(p.project.All())
	if row.proved != nil {
		row.proved(p)
	}
	p.folder = p.release.Publish(p.proof)
	if row.after != nil {
		row.after(p)
	}
	return p
}

// checkWithoutClone asks the checkers that have only the file and the proof. Their reader accepts the commit's recoveries.
func (p *published) checkWithoutClone(file string, flags []string, want bool) {
	given := &dossier.Given{Cluster: &p.project.World.Cluster, Bundle: verifying.ProofName, Parts: map[string]io.ReaderAt{verifying.ProofName: bytes.NewReader(p.read(verifying.ProofName))}}
	content, err := os.ReadFile(file)
	p.must(err)
	given.File = bytes.NewReader(content)
	if p.status != nil {
		given.Parts[dossier.FileStatus] = bytes.NewReader(p.status)
	}
	for _, id := range p.release.Commit.Recoveries {
		flags, given.Recoveries = append(flags, "--recovery", fmt.Sprintf("%x", id)), append(given.Recoveries, id)
	}
	flags = append(flags, "--cluster", fmt.Sprintf("%x", *given.Cluster), file, "--proof", filepath.Join(p.folder, verifying.ProofName))
	status, said := verify(p.T, flags...)
	small := new(strings.Builder)
	smallStatus := run(p.Context(), flags, small, io.Discard, false)
	page, err := webreport.Check(given)
	p.must(err)
	headline := map[bool]string{true: "verified, but ", false: "NOT verified"}[want]
	if status == exitShort { // the count of a file is as strict as that of its release
		want, headline = false, "NOT verified (too few machines"
	}
	if (status == exitGood) != want || smallStatus != status || !strings.HasPrefix(said, headline) || !strings.HasPrefix(small.String(), headline) {
		p.Errorf("gavel verify --proof ends with %d:\n%s\ngavel-verify with %d:\n%s", status, said, smallStatus, small)
	}
	if page.Ending == webreport.Genuine || (page.Ending == webreport.Unconfirmed) != want {
		p.Errorf("the page says %v", page.Ending)
	}
}

// dropFolder gives the page the whole folder and the farm's id.
func (p *published) dropFolder(green bool) {
	d := &webreport.Drop{Reader: dossier.Given{Cluster: &p.project.World.Cluster, Recoveries: p.release.Commit.Recoveries}, Files: map[string]io.ReaderAt{}}
	p.must(fs.WalkDir(os.DirFS(p.folder), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			d.Files["v1/"+name] = bytes.NewReader(p.read(name))
		}
		return err
	}))
	if p.status != nil {
		d.Files[dossier.FileStatus] = bytes.NewReader(p.status)
	}
	page, err := d.Check()
	p.must(err)
	if red := page.Ending == webreport.Rejected || page.Ending == webreport.Tampered; red == green || green && page.Ending != webreport.Genuine {
		p.Errorf("the page says of the folder: %s\n%s", page.Title, strings.Join(page.Lines, "\n"))
	}
}

func (p *published) must(err error) {
	p.Helper()
	if err != nil {
		p.Fatal(err)
	}
}

func (p *published) read(name string) []byte {
	raw, err := os.ReadFile(filepath.Join(p.folder, name))
	p.must(err)
	return raw
}

// useProxy gives the machine empty caches and a Go proxy, and returns the go.sum for its module. A proxy that repacks
// serves the same files in another archive.
func (p *published) useProxy(repacks bool) string {
	proxy, err := packageregistry.NewGo(packageregistry.GoModule{Path: "example.org/lib", Version: "v1.0.0"})
	p.must(err)
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		served := httptest.NewRecorder()
		proxy.ServeHTTP(served, r)
		archive, err := zip.NewReader(bytes.NewReader(served.Body.Bytes()), int64(served.Body.Len()))
		w.WriteHeader(served.Code)
		if !repacks || err != nil {
			_, _ = served.Body.WriteTo(w)
			return
		}
		out := zip.NewWriter(w)
		for _, f := range archive.File {
			f.Comment = "packed by another proxy"
			_ = out.Copy(f) // the check fails for a damaged archive
		}
		_ = out.Close()
	}))
	p.Cleanup(server.Close)
	p.Setenv("GOPROXY", server.URL)
	p.Setenv("GOMODCACHE", p.TempDir())
	p.Setenv("XDG_CACHE_HOME", p.TempDir())
	return proxy.Sum
}
