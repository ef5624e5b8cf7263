package webui

import (
	"fmt"
	"io/fs"
	"maps"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/chromedp/chromedp"

	"gavel/internal/proof/headline"
	"gavel/internal/testkit/longtest"
	"gavel/internal/testkit/prooftest"
	"gavel/internal/testkit/releasetest"
	checking "gavel/verify/page"
)

// The page checked only the last file of a release. So the untouched folder was red, and one with a changed program could be green.
func TestAReleaseIsCheckedInTheBrowser(t *testing.T) {
	browser := startBrowser(t)
	page, err := checking.Bytes()
	succeed(t, err)
	saved := filepath.Join(t.TempDir(), checking.FileName)
	succeed(t, os.WriteFile(saved, page, 0o644))
	server := httptest.NewServer(checking.Handler())
	defer server.Close()
	cases := map[string]struct{ layout, address string }{ // a saved page reads a folder in another way
		"directories, saved page": {"", "file://" + saved},
		"flat, served page":       {releasetest.Flat, server.URL},
	}
	for _, name := range longtest.Some(t, 1, slices.Sorted(maps.Keys(cases))) {
		c := cases[name]
		t.Run(name, func(t *testing.T) {
			p := releasetest.New(t, prooftest.New(t))
			r := p.Release(releasetest.Order{Release: c.layout})
			dir := r.Publish(r.Proof(p.All()))
			var files []string
			succeed(t, filepath.WalkDir(dir, func(name string, d fs.DirEntry, err error) error {
				if err == nil && d.Type().IsRegular() {
					files = append(files, name)
				}
				return err
			}))

			b := newTab(t, browser)
			b.open(c.address)
			b.setOffline(true)
			b.drop(dir)
			b.checked("rejected", unnamed)
			b.enter("cluster", fmt.Sprintf("%x", p.World.Cluster))
			b.checked("genuine", "The count is 3 machines", "did not compare the release with the project's commit", "built 3 files")
			for _, file := range files {
				name, undo := changeByte(t, file)
				b.drop(dir)
				b.checked("tampered", name)
				undo()
			}

			b.press("#forget", "")
			b.do(chromedp.SetUploadFiles(chromedp.CSS("#choose-folder"), []string{dir}))
			b.checked("genuine", "built 3 files")

			// The reader chooses the files without their folder, and the script comes last.
			at := slices.IndexFunc(files, func(name string) bool { return filepath.Ext(name) == ".sh" })
			b.press("#forget", "")
			b.do(chromedp.SetUploadFiles(chromedp.CSS("#choose"), slices.Delete(slices.Clone(files), at, at+1)))
			b.checked("rejected", "a file is missing", "Missing: out", "install.sh")
			b.drop(files[at])
			b.checked("genuine")

			b.enter("validators", "3")
			b.checked("rejected", headline.TooFew.String(), "The count is 3 machines")
			b.enter("validators", "three")
			b.checked("unusable", `"three" is not a number of validators`)
			b.enter("validators", "2")
			b.checked("genuine")
			b.do(chromedp.Focus(chromedp.CSS("#validators")), chromedp.KeyEvent("0"))
			b.checked("unusable", "the number of validators has changed")
		})
	}
}
