//go:build linux

package verifying

import (
	"path/filepath"
	"strings"
	"testing"

	"gavel/cas"
	"gavel/internal/proof/lineage"
	"gavel/internal/testkit/files"
)

// Without a registry, a download that was cut off ended the check with an error that named only a package.
func TestAChangedArchiveIsNamedWhenAPackageIsMissing(t *testing.T) {
	p := newProject(t, "")
	p.commitWith("v2", "flat = true")
	proof := p.proofOf(p.open("v2"), 2)
	proof.Release.Attached = []lineage.Attached{{Name: InputsArchive, SHA256: cas.Of([]byte("as listed")).Sum()}}
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	t.Setenv("GOPROXY", "off")
	for archive, words := range map[string]string{"": "is missing", "cut off": "does not have the content that the proof lists", "as listed": ""} {
		folder := t.TempDir()
		files.Write(t, folder, map[string]string{"app": "the app", ProofName: string(must(lineage.Encode(proof)))})
		if archive != "" {
			files.Write(t, folder, map[string]string{InputsArchive: archive})
		}
		r := Request{Tag: "v2", Source: p.dir}
		r.File = filepath.Join(folder, "app")
		if _, err := r.Check(t.Context()); err == nil || !strings.Contains(err.Error(), words) || !strings.Contains(err.Error(), "example.org/lib") {
			t.Errorf("one file beside the archive %q: %v", archive, err)
		}
		r.File = folder
		checked, err := r.Check(t.Context())
		if (err == nil) != (words != "") {
			t.Errorf("the folder with the archive %q: %v", archive, err)
		} else if err == nil {
			checked.Close()
			names(t, archive, checked.Report, `"release.inputs.tar" `+words)
		}
	}
}
