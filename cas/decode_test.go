package cas

import (
	"bytes"
	"errors"
	"testing"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"
)

// CountItems counts what decoding makes, in inner lists too.
func FuzzCountItems(f *testing.F) {
	properties := &repb.NodeProperties{Properties: []*repb.NodeProperty{{}, {Name: "a"}}}
	d := &repb.Directory{Files: []*repb.FileNode{{}, {NodeProperties: properties}}, Symlinks: []*repb.SymlinkNode{{}}, NodeProperties: properties}
	raw, err := proto.Marshal(&repb.Tree{Root: d, Children: []*repb.Directory{d, {}}})
	if err != nil {
		f.Fatal(err)
	}
	f.Add(raw)
	f.Add(append(raw, raw...))
	f.Add(raw[:len(raw)-3])
	f.Fuzz(func(t *testing.T, raw []byte) {
		var m repb.Tree
		got := CountItems(raw, &m)
		if proto.Unmarshal(raw, &m) != nil {
			return
		}
		want := len(m.Children)
		for _, d := range append(m.Children, m.Root) {
			want += len(d.GetFiles()) + len(d.GetDirectories()) + len(d.GetSymlinks()) + len(d.GetNodeProperties().GetProperties())
			for _, n := range d.GetFiles() {
				want += len(n.GetNodeProperties().GetProperties())
			}
			for _, n := range d.GetSymlinks() {
				want += len(n.GetNodeProperties().GetProperties())
			}
		}
		if got != int64(want) {
			t.Errorf("%d items, want %d", got, want)
		}
	})
}

func TestUnmarshalRefusesLongListsUndecoded(t *testing.T) {
	const emptyArgument = "\x0a\x00"
	var c repb.Command
	err := Unmarshal(bytes.Repeat([]byte(emptyArgument), MaxListItems+1), &c)
	if !errors.Is(err, ErrMalformed) || !errors.Is(err, ErrTooLarge) || len(c.Arguments) > 0 {
		t.Errorf("one item too many: %v, and %d are decoded", err, len(c.Arguments))
	}
	if err := Unmarshal(bytes.Repeat([]byte(emptyArgument), MaxListItems), &c); err != nil || len(c.Arguments) != MaxListItems {
		t.Errorf("at the limit: %v, and %d are decoded", err, len(c.Arguments))
	}
	if err := Unmarshal([]byte{0xff}, &c); !errors.Is(err, ErrMalformed) {
		t.Errorf("no protobuf: %v", err)
	}
}
