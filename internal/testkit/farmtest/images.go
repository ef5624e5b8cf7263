package farmtest

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"gavel/internal/testkit/machineneeds"
)

// Busybox returns the source of an image with this machine's static busybox. Its file /which has
// the given text.
func Busybox(t *testing.T, which string) string {
	t.Helper()
	machineneeds.Programs(t, "busybox")
	root := t.TempDir()
	const script = `mkdir bin && cp "$(command -v busybox)" bin && for a in sh cat ls mkdir touch; do ln -s busybox bin/$a; done && printf %s "$0" >which && chmod -R a+rX .`
	c := exec.Command("sh", "-c", script, which)
	c.Dir = root
	if out, err := c.CombinedOutput(); err != nil {
		t.Fatalf("making an image (is busybox-static installed?): %v: %s", err, out)
	}
	return "dir:" + root
}

// AddImage adds an image and returns its digest and size.
func (f *Farm) AddImage(name, source string) (string, uint64) {
	f.T.Helper()
	var added struct {
		Name   string
		Digest string
		Size   uint64
	}
	f.Ask(&added, "image", "add", name, source)
	if added.Name != name || !strings.HasPrefix(added.Digest, "sha256:") || added.Size == 0 {
		f.T.Fatalf("gavel image add said %+v", added)
	}
	return added.Digest, added.Size
}

// Fetched counts how often each worker fetched an image.
func (f *Farm) Fetched(digest string) map[string]int {
	f.T.Helper()
	times := map[string]int{}
	for _, n := range f.File().Nodes {
		log, err := os.ReadFile(filepath.Join(f.Dir, n.Name, "log"))
		if err != nil {
			f.T.Fatal(err)
		}
		if c := strings.Count(string(log), `msg="image fetched" image=`+digest); c > 0 {
			times[n.Name] = c
		}
	}
	return times
}

// Kind is a worker's sandbox, of three that take turns.
func (f *Farm) Kind(worker string) string {
	f.T.Helper()
	raw, err := os.ReadFile(filepath.Join(f.Dir, worker, worker+".json"))
	if err != nil {
		f.T.Fatal(err)
	}
	var c struct{ Sandbox string }
	if err := json.Unmarshal(raw, &c); err != nil {
		f.T.Fatal(err)
	}
	return c.Sandbox
}
