//go:build linux

package tree

import (
	"maps"
	"math"
	"os"
	"path/filepath"
	"strings"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/types/known/timestamppb"
	"google.golang.org/protobuf/types/known/wrapperspb"

	"gavel/cas"
)

func loadRaw(t *testing.T, m rawBlobs, root *repb.Directory) (*Tree, error) {
	t.Helper()
	d, _ := cas.FromProto(m.put(t, root))
	return Load(t.Context(), m, d, Limits{})
}

// An input's link may lead anywhere. One that leaves the tree is never downloaded.
func TestLinksOfInputsLeadAnywhere(t *testing.T) {
	for target, inside := range map[string]bool{
		"a/../b": true, "gone/..": true, "../d/../d/l": true, "../deep/../../../x": true, "up/d/../x": true,
		"a/../../..": false, "up/..": false, "../deep/../../../../x": false, "l/../x": false,
		"/usr/bin/python3": false, "/": false, "//": false, "/proc/self/root": false, "../..": false, ".//..//../x": false,
	} {
		m := rawBlobs{cas.Empty: nil}
		d := chain(t, m, 2, "e", &repb.Directory{})
		d.Symlinks = append(link("l", target).Symlinks, link("up", "..").Symlinks...)
		root := dirs(m.put(t, d), "d")
		root.Symlinks = link("deep", "d/e/e").Symlinks
		loaded, err := loadRaw(t, m, root)
		if err != nil {
			t.Fatalf("%s: %v", target, err)
		}
		var es []Entry
		_ = loaded.Walk(func(e Entry) error { es = append(es, e); return nil })
		sortEntries(es)
		err = Download(t.Context(), m, es, t.TempDir(), Options{Alone: true})
		if (err == nil) != inside || !inside && !strings.Contains(err.Error(), `symlink "d/l": its target "`+target) {
			t.Errorf("downloading %s: %v", target, err)
		}
	}
}

func TestNodeProperties(t *testing.T) {
	at := func(seconds int64, nanos int32) *timestamppb.Timestamp {
		return &timestamppb.Timestamp{Seconds: seconds, Nanos: nanos}
	}
	for name, c := range map[string]struct {
		properties *repb.NodeProperties
		executable bool
		offset     int64
	}{
		"empty":                  {properties: &repb.NodeProperties{}},
		"Bazel's mark":           {properties: &repb.NodeProperties{Properties: []*repb.NodeProperty{{Name: "bazel_tool_input"}}}},
		"a mode":                 {properties: &repb.NodeProperties{UnixMode: wrapperspb.UInt32(0o444)}},
		"a program's mode":       {properties: &repb.NodeProperties{UnixMode: wrapperspb.UInt32(0o4755)}, executable: true},
		"the time of all files":  {properties: &repb.NodeProperties{Mtime: at(EpochSeconds, 0)}},
		"a fraction of a second": {properties: &repb.NodeProperties{Mtime: at(EpochSeconds+1, 1)}, offset: 1},
		"too old a time":         {properties: &repb.NodeProperties{Mtime: at(EpochSeconds+MinOffsetSeconds-1, 0)}},
		"too new a time":         {properties: &repb.NodeProperties{Mtime: at(EpochSeconds+MaxOffsetSeconds+1, 0)}},
		"the first time":         {properties: &repb.NodeProperties{Mtime: at(math.MinInt64, 0)}},
	} {
		file, symlink := files("f"), link("l", "f")
		file.Files[0].NodeProperties, symlink.Symlinks[0].NodeProperties = c.properties, c.properties
		for _, d := range []*repb.Directory{file, symlink, {NodeProperties: c.properties}} {
			m := rawBlobs{cas.Empty: nil}
			own := m.put(t, d)
			loaded, err := loadRaw(t, m, dirs(own, "grown", "kept"))
			if err != nil {
				t.Fatalf("%s: %v", name, err)
			}
			root, added, err := loaded.WithDirectories([]string{"grown/out"})
			maps.Copy(m, added)
			if err == nil {
				loaded, err = Load(t.Context(), m, root, Limits{})
			}
			if err != nil || loaded.Directory(root).Directories[1].Digest.Hash != own.Hash {
				t.Fatalf("%s: the client's directory has another digest: %v", name, err)
			}
			_ = loaded.Walk(func(e Entry) error {
				if e.Type == File && (e.Executable != c.executable || e.OffsetSeconds != c.offset) {
					t.Errorf("%s: %+v", name, e)
				}
				return nil
			})
		}
	}

}

func TestDownloadsWriteLinksThatWindAndStayInside(t *testing.T) {
	for target, stays := range map[string]bool{"a/../b": true, "deep/../../../x": true, "a/../../..": false, "up/../x": false} {
		es := []Entry{linkAt("d/deep", "a/b"), linkAt("d/l", target), linkAt("d/up", "..")}
		dir := t.TempDir()
		err := Download(t.Context(), rawBlobs{}, es, dir, Options{Alone: true})
		if got, _ := os.Readlink(filepath.Join(dir, "d/l")); (err == nil) != stays || (got == target) != stays {
			t.Errorf("%s: the link is %q: %v", target, got, err)
		}
		if Download(t.Context(), rawBlobs{}, es, t.TempDir(), Options{}) == nil || checkNames("darwin", es) == nil {
			t.Errorf("%s is written where other names may lie", target)
		}
	}
}
