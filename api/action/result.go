package action

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"

	"gavel/cas"
	"gavel/cas/tree"
	"gavel/raftfsm/build"
)

// maxTreeEntries limits the entries of all Trees of a result. The Tree of each
// output directory repeats all entries below it.
const maxTreeEntries = 10 * build.MaxOutputs

// ErrOutputType is wrapped by the error for a successful command that made a file where the client declared a
// directory. REAPI requires FAILED_PRECONDITION in that case. A directory in place of a file is accepted, because Bazel
// 4 genrules produce such outputs.
var ErrOutputType = errors.New("an output does not have its declared type")

// Result converts a manifest to a REAPI ActionResult. It also returns the Tree and Directory messages that
// the ActionResult refers to. Outputs that were not made are absent, as REAPI requires.
func (a *Action) Result(m *build.Manifest) (*repb.ActionResult, map[cas.Digest][]byte, error) {
	r := &resultBuilder{ActionResult: &repb.ActionResult{ExitCode: exitCode(m)}, manifest: m, asked: a.asked, blobs: map[cas.Digest][]byte{}}
	if r.asked == nil {
		r.asked = &askedOutputs{}
		for _, p := range a.Outputs {
			r.asked.outputs = append(r.asked.outputs, askedOutput{p, p, inPaths})
		}
	}
	for _, out := range r.asked.outputs {
		if err := r.add(out); err != nil {
			return nil, nil, err
		}
	}
	return r.ActionResult, r.blobs, nil
}

// resultBuilder holds an ActionResult while it is being built.
type resultBuilder struct {
	*repb.ActionResult
	manifest *build.Manifest
	asked    *askedOutputs
	blobs    map[cas.Digest][]byte
	entries  int // number of entries in all Trees
}

// searchOutputs returns the index of the first output whose path is >= p, and whether that path equals p.
func (r *resultBuilder) searchOutputs(p string) (int, bool) {
	return slices.BinarySearchFunc(r.manifest.Outputs, p, func(o build.Output, p string) int { return strings.Compare(o.Path, p) })
}

func (r *resultBuilder) add(out askedOutput) error {
	m := r.manifest
	o := &build.Output{Type: build.OutputDir} // no manifest lists the root itself
	if at, found := r.searchOutputs(out.path); found {
		o = &m.Outputs[at]
	} else if out.path != "." || len(m.Outputs) == 0 && m.Status != build.StatusExited {
		return nil
	}
	switch {
	case o.Type == build.OutputFile && out.in == inDirectories:
		if m.Status == build.StatusExited && r.ExitCode == 0 { // if the command failed, report that failure and not the wrong type
			return fmt.Errorf("%w: %q is a file, but the command lists it in output_directories", ErrOutputType, out.spelled)
		}
	case o.Type == build.OutputFile:
		r.OutputFiles = append(r.OutputFiles, &repb.OutputFile{Path: out.spelled, Digest: cas.OfSum(o.Digest, int64(o.Size)).Proto(), IsExecutable: o.Executable})
	case o.Type == build.OutputSymlink:
		// Add the symlink to both the new list and one of the old lists. Clients of REAPI 2.0 read only the
		// old lists, and some clients declare outputs in the old lists but read only the new list.
		r.OutputSymlinks = append(r.OutputSymlinks, &repb.OutputSymlink{Path: out.spelled, Target: o.Target})
		//lint:ignore SA1019 see above
		old, directories := &r.OutputFileSymlinks, &r.OutputDirectorySymlinks
		if out.in&^inPaths == inDirectories {
			old = directories
		}
		*old = append(*old, &repb.OutputSymlink{Path: out.spelled, Target: o.Target})
	default:
		if err := r.addDirectory(out); err != nil {
			return fmt.Errorf("output directory %q: %w", out.spelled, err)
		}
	}
	return nil
}

func (r *resultBuilder) addDirectory(out askedOutput) error {
	below, prefix := r.manifest.Outputs, ""
	if out.path != "." {
		prefix = out.path + "/"
		first, _ := r.searchOutputs(prefix)
		end, _ := r.searchOutputs(out.path + "0") // '0' is the character after '/'
		below = below[first:end]
	}
	if r.entries += len(below); r.entries > maxTreeEntries {
		return fmt.Errorf("%w: the output directories hold more than %d entries together; declare fewer nested output directories", cas.ErrTooLarge, maxTreeEntries)
	}
	root, encoded, err := tree.Directories(entriesOf(below, prefix))
	if err != nil {
		return err
	}
	children, err := parentsFirst(root, encoded)
	if err != nil {
		return err
	}
	// In an encoded Tree, field 1 is the root and field 2 is repeated for each other directory.
	raw := protowire.AppendBytes(protowire.AppendTag(nil, 1, protowire.BytesType), encoded[root])
	for _, d := range children {
		if d != root {
			raw = protowire.AppendBytes(protowire.AppendTag(raw, 2, protowire.BytesType), encoded[d])
		}
	}
	d := cas.Of(raw)
	r.blobs[d] = raw
	o := &repb.OutputDirectory{Path: out.spelled, TreeDigest: d.Proto(), IsTopologicallySorted: true}
	if r.asked.directories {
		o.RootDirectoryDigest = root.Proto()
		delete(encoded, cas.Empty) // every store has the empty blob
		maps.Copy(r.blobs, encoded)
	}
	r.OutputDirectories = append(r.OutputDirectories, o)
	return nil
}

// entriesOf converts outputs to entries of a tree, and strips prefix from their paths.
func entriesOf(outputs []build.Output, prefix string) []tree.Entry {
	entries := make([]tree.Entry, len(outputs))
	for i := range outputs {
		o := &outputs[i]
		e := tree.Entry{Path: o.Path[len(prefix):], Executable: o.Executable, Target: o.Target}
		switch o.Type {
		case build.OutputFile:
			e.Type, e.Digest = tree.File, cas.OfSum(o.Digest, int64(o.Size))
		case build.OutputDir:
			e.Type = tree.Dir
		case build.OutputSymlink:
			e.Type = tree.Symlink
		}
		entries[i] = e
	}
	return entries
}

// parentsFirst lists each directory once, after all directories that contain it.
func parentsFirst(root cas.Digest, encoded map[cas.Digest][]byte) (order []cas.Digest, _ error) {
	seen := make(map[cas.Digest]bool, len(encoded))
	var visit func(cas.Digest) error
	visit = func(d cas.Digest) error {
		seen[d] = true
		var m repb.Directory
		if err := proto.Unmarshal(encoded[d], &m); err != nil {
			return err
		}
		for _, n := range slices.Backward(m.Directories) {
			child, err := cas.FromProto(n.Digest)
			if err == nil && !seen[child] {
				err = visit(child)
			}
			if err != nil {
				return err
			}
		}
		order = append(order, d)
		return nil
	}
	err := visit(root)
	slices.Reverse(order)
	return order, err
}

// exitCode returns the command's exit code. For a signal or a limit it returns
// the code that a shell would report.
func exitCode(m *build.Manifest) int32 {
	switch m.Status {
	case build.StatusSignaled:
		return 128 + int32(m.Signal)
	case build.StatusOOM:
		return 128 + 9
	case build.StatusTimeout:
		return 124
	default:
		return int32(m.ExitCode)
	}
}
