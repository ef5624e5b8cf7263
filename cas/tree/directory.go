package tree

import (
	"cmp"
	"errors"
	"fmt"
	"slices"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
)

// Directory is the content of one directory. Each list is sorted by name. No name appears twice,
// in one list or in two.
type Directory struct {
	Files       []FileNode
	Directories []DirectoryNode
	Symlinks    []SymlinkNode
}

// FileNode is a file in a Directory.
type FileNode struct {
	Name          Component
	Digest        cas.Digest
	Executable    bool
	OffsetSeconds int64 // from EpochSeconds to its modification time
}

// DirectoryNode is a directory in a Directory.
type DirectoryNode struct {
	Name   Component
	Digest cas.Digest // of the encoded Directory
}

// SymlinkNode is a symbolic link in a Directory.
type SymlinkNode struct {
	Name   Component
	Target string // see climb
}

// ParseDirectory decodes and checks a REAPI Directory. It refuses what the canonical form forbids
// (wrong order, repeats) and unknown fields. Of node properties it reads only a file's execute bit, and its
// modification time if that is within the limits. It ignores all others. Errors wrap cas.ErrMalformed.
func ParseDirectory(raw []byte) (*Directory, error) { return new(Budget).parse(raw) }

func (b *Budget) parse(raw []byte) (_ *Directory, err error) {
	defer func() { err = cas.Malformed(err) }()
	if len(raw) > MaxDirectoryBytes {
		return nil, fmt.Errorf("directory: %w", listingTooLarge(int64(len(raw))))
	}
	var m repb.Directory
	if err := b.Decode(raw, &m); err != nil {
		return nil, err
	}
	if len(m.ProtoReflect().GetUnknown()) > 0 {
		return nil, errors.New("directory has fields that this farm does not support")
	}
	d := &Directory{}
	for i, n := range m.Files {
		if err := d.addFile(i, n); err != nil {
			return nil, err
		}
	}
	for i, n := range m.Directories {
		if err := d.addDirectory(i, n); err != nil {
			return nil, err
		}
	}
	for i, n := range m.Symlinks {
		if err := d.addSymlink(i, n); err != nil {
			return nil, err
		}
	}
	return d, d.checkNames()
}

func listingTooLarge(bytes int64) error {
	return fmt.Errorf("%w: its listing has %d bytes, at most %d are allowed", cas.ErrTooLarge, bytes, MaxDirectoryBytes)
}

func (d *Directory) addFile(i int, n *repb.FileNode) error {
	name, err := NewComponent(n.GetName())
	if err != nil {
		return fmt.Errorf("file %d of the directory: %w", i+1, err) // it has no name to be called by
	}
	if len(n.ProtoReflect().GetUnknown()) > 0 || len(n.GetDigest().ProtoReflect().GetUnknown()) > 0 {
		return fmt.Errorf("file %q has fields that this farm does not support", name)
	}
	offset := offsetOf(n.NodeProperties)
	executable := n.IsExecutable || n.NodeProperties.GetUnixMode().GetValue()&0o100 != 0
	digest, err := cas.FromProto(n.Digest)
	if err != nil {
		return fmt.Errorf("file %q: %w", name, err)
	}
	d.Files = append(d.Files, FileNode{name, digest, executable, offset})
	return nil
}

func (d *Directory) addDirectory(i int, n *repb.DirectoryNode) error {
	name, err := NewComponent(n.GetName())
	if err != nil {
		return fmt.Errorf("subdirectory %d of the directory: %w", i+1, err) // it has no name to be called by
	}
	if len(n.ProtoReflect().GetUnknown()) > 0 || len(n.GetDigest().ProtoReflect().GetUnknown()) > 0 {
		return fmt.Errorf("directory %q has fields that this farm does not support", name)
	}
	digest, err := cas.FromProto(n.Digest)
	if err != nil {
		return fmt.Errorf("directory %q: %w", name, err)
	}
	if digest.Size > MaxDirectoryBytes {
		return fmt.Errorf("directory %q: %w", name, listingTooLarge(digest.Size))
	}
	d.Directories = append(d.Directories, DirectoryNode{name, digest})
	return nil
}

func (d *Directory) addSymlink(i int, n *repb.SymlinkNode) error {
	name, err := NewComponent(n.GetName())
	if err != nil {
		return fmt.Errorf("symlink %d of the directory: %w", i+1, err) // it has no name to be called by
	}
	if len(n.ProtoReflect().GetUnknown()) > 0 {
		return fmt.Errorf("symlink %q has fields that this farm does not support", name)
	}
	if _, err := climb(n.Target); err != nil {
		return fmt.Errorf("symlink %q: %w", name, err)
	}
	d.Symlinks = append(d.Symlinks, SymlinkNode{name, n.Target})
	return nil
}

func (n FileNode) name() string      { return n.Name.name }
func (n DirectoryNode) name() string { return n.Name.name }
func (n SymlinkNode) name() string   { return n.Name.name }

// find returns the type of the entry with this name, and its index in the list of that type. The
// type is 0 if there is no such entry.
func (d *Directory) find(name string) (Type, int) {
	if i, ok := search(d.Files, name); ok {
		return File, i
	}
	if i, ok := search(d.Symlinks, name); ok {
		return Symlink, i
	}
	if i, ok := search(d.Directories, name); ok {
		return Dir, i
	}
	return 0, 0
}

func search[N interface{ name() string }](sorted []N, name string) (int, bool) {
	return slices.BinarySearchFunc(sorted, name, func(n N, name string) int { return cmp.Compare(n.name(), name) })
}

// checkNames returns an error if names are out of order in a list, or in two lists.
func (d *Directory) checkNames() error {
	seen := make(map[string]struct{}, len(d.Files)+len(d.Directories)+len(d.Symlinks))
	return errors.Join(checkList(d.Files, seen), checkList(d.Directories, seen), checkList(d.Symlinks, seen))
}

func checkList[N interface{ name() string }](list []N, seen map[string]struct{}) error {
	for i, n := range list {
		if _, dup := seen[n.name()]; dup {
			return fmt.Errorf("name %q appears twice in one directory", n.name())
		}
		if i > 0 && list[i-1].name() > n.name() {
			return fmt.Errorf("name %q is out of order in its directory", n.name())
		}
		seen[n.name()] = struct{}{}
	}
	return nil
}

// Encode returns the canonical encoding: lists sorted by name, fields in order
// of their numbers, defaults left out.
func (d *Directory) Encode() ([]byte, error) {
	sortNodes(d.Files)
	sortNodes(d.Directories)
	sortNodes(d.Symlinks)
	if err := d.checkNames(); err != nil {
		return nil, err
	}
	m := &repb.Directory{}
	for _, n := range d.Files {
		if err := checkOffset(n.OffsetSeconds); err != nil {
			return nil, fmt.Errorf("file %q: %w", n.Name, err)
		}
		m.Files = append(m.Files, &repb.FileNode{Name: n.Name.name, Digest: n.Digest.Proto(), IsExecutable: n.Executable, NodeProperties: propertiesOf(n.OffsetSeconds)})
	}
	for _, n := range d.Directories {
		m.Directories = append(m.Directories, &repb.DirectoryNode{Name: n.Name.name, Digest: n.Digest.Proto()})
	}
	for _, n := range d.Symlinks {
		m.Symlinks = append(m.Symlinks, &repb.SymlinkNode{Name: n.Name.name, Target: n.Target})
	}
	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	if err == nil && len(raw) > MaxDirectoryBytes {
		err = fmt.Errorf("directory: %w", listingTooLarge(int64(len(raw))))
	}
	return raw, err
}

func sortNodes[N interface{ name() string }](list []N) {
	slices.SortFunc(list, func(a, b N) int { return cmp.Compare(a.name(), b.name()) })
}
