package coordinator

import (
	"bytes"
	"fmt"
	"math"
	"slices"
	"strings"

	repb "github.com/bazelbuild/remote-apis/build/bazel/remote/execution/v2"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/types/known/durationpb"
	"google.golang.org/protobuf/types/known/timestamppb"

	"gavel/cas"
	"gavel/cas/blake3names"
	"gavel/cas/tree"
)

// This file turns the fuzzer's bytes into blobs. Wherever a byte chooses, 0 is the ordinary choice.

// What one script may make, so that it stays quick.
const (
	maxScriptBlobs   = 400
	maxScriptBytes   = 10 << 20
	maxScriptEntries = 1 << 14
)

// next returns the script's next byte, and 0 after its end.
func (s *script) next() int {
	if len(s.rest) == 0 {
		return 0
	}
	b := s.rest[0]
	s.rest = s.rest[1:]
	return int(b)
}

// choose returns one of the choices. Half of all bytes give the first, so that most scripts get far.
func choose[T any](s *script, from ...T) T {
	if b := s.next(); b < 128 {
		return from[b%len(from)]
	}
	return from[0]
}

// twoTo is the byte that count reads as 1<<n.
func twoTo(n byte) byte { return 232 + n }

// count returns a small number, or seldom a power of two up to 1<<23.
func (s *script) count() int {
	b := s.next()
	if b >= int(twoTo(0)) {
		return 1 << (b - int(twoTo(0)))
	}
	return b
}

// entries is count for things that are made one by one.
func (s *script) entries() int {
	n := min(s.count(), maxScriptEntries-s.made)
	s.made += n
	return n
}

// literal returns up to 15 bytes of the script.
func (s *script) literal() []byte {
	n := min(s.next()%16, len(s.rest))
	b := s.rest[:n]
	s.rest = s.rest[n:]
	return b
}

// text returns a string, which may be long.
func (s *script) text() string {
	return strings.Repeat(strings.ToValidUTF8(string(s.literal()), "é"), min(s.count(), 1<<12))
}

func (s *script) number() int64 {
	return choose[int64](s, 0, 1, 2, -1, 1000, 1<<31, math.MaxInt64, math.MinInt64)
}

// path returns a name or a path.
func (s *script) path() string {
	if p := choose(s, "a", "b", "a/d", "?", "", ".", "..", "../a", "/a", "a//b", "a\x00", strings.Repeat("é", 128), strings.Repeat("a/", 200)+"a"); p != "?" {
		return p
	}
	return s.text()
}

// blob returns one of the script's blobs, counted from the newest.
func (s *script) blob() []byte { return s.blobs[len(s.blobs)-1-s.next()%len(s.blobs)] }

func digestBy(blake3 bool, raw []byte) *repb.Digest {
	if blake3 {
		return blake3names.Proto(blake3names.Of(raw))
	}
	return cas.Of(raw).Proto()
}

// The ways in which a digest can be wrong.
const (
	correct byte = iota
	absent
	longer
	directorySized
	enormous
	negative
	shortHash
	otherFunction
	noDigest
	flaws
)

const neverUploaded = "no script uploads this blob: "

// spoil returns the digest of a blob, which may be wrong.
func (s *script) spoil(raw []byte) *repb.Digest {
	d := digestBy(s.blake3, raw)
	switch flaw := byte(s.next()) % (4 * flaws); flaw {
	case absent:
		d = digestBy(s.blake3, []byte(neverUploaded+d.Hash))
	case longer:
		d.SizeBytes++
	case directorySized:
		d.SizeBytes = tree.MaxDirectoryBytes
	case enormous:
		d.SizeBytes = math.MaxInt64
	case negative:
		d.SizeBytes = -1
	case shortHash:
		d.Hash = d.Hash[:1]
	case otherFunction:
		d = digestBy(!s.blake3, raw)
	case noDigest:
		d = nil
	}
	return d
}

// digest reads two bytes: which blob, and how its digest is wrong.
func (s *script) digest() *repb.Digest { return s.spoil(s.blob()) }

func (s *script) digests() []*repb.Digest {
	var ds []*repb.Digest
	for range s.next()%4 + 1 {
		ds = append(ds, s.digest())
	}
	return slices.Repeat(ds, 1+min(s.count(), maxScriptEntries)/len(ds))
}

// add makes a blob of the script. It is uploaded before the next call.
func (s *script) add(raw []byte) {
	if len(s.blobs) < maxScriptBlobs && s.held+len(raw) <= maxScriptBytes {
		s.blobs, s.held = append(s.blobs, raw), s.held+len(raw)
	}
}

func (s *script) encode(m proto.Message) []byte {
	raw, err := proto.MarshalOptions{Deterministic: true}.Marshal(m)
	check(s.t, err)
	return raw
}

// repeated makes a blob of a few bytes, many times over.
func (s *script) repeated() {
	unit, n := s.literal(), s.count()
	s.add(bytes.Repeat(unit, min(n, maxScriptBytes/(len(unit)+1))))
}

// damage returns a copy with one change.
func (s *script) damage(raw []byte) []byte {
	at := (s.next()<<8 | s.next()) % (len(raw) + 1)
	head, tail := raw[:at], raw[at:]
	switch s.next() % 4 {
	case 0:
		return slices.Concat(head, s.literal(), tail[min(1, len(tail)):])
	case 1:
		return slices.Concat(raw, s.blob())
	case 2:
		return slices.Concat(head, s.literal(), tail)
	}
	return head
}

// The kinds of entries in a directory.
const (
	files byte = iota
	directories
	symlinks
	datedFiles
	absentFiles // each with a digest of its own
	absentDirectories
	kinds
)

// directory makes a directory of groups of entries, which differ only in a number behind their names.
func (s *script) directory() {
	m := &repb.Directory{}
	for range s.next() % 8 {
		kind, prefix, n := byte(s.next())%kinds, s.path(), s.entries()
		var d *repb.Digest
		var target string
		var properties *repb.NodeProperties
		if kind == symlinks {
			target = s.path()
		} else {
			d = s.digest()
			if kind == datedFiles {
				properties = &repb.NodeProperties{Mtime: &timestamppb.Timestamp{Seconds: tree.EpochSeconds + s.number()}}
			}
		}
		for i := range min(n, 1<<20/(len(prefix)+len(target)+1)) {
			name := prefix
			if n > 1 {
				name = fmt.Sprintf("%s%05d", prefix, i)
			}
			if kind == absentFiles || kind == absentDirectories {
				d = digestBy(s.blake3, []byte(neverUploaded+name))
			}
			switch kind {
			case directories, absentDirectories:
				m.Directories = append(m.Directories, &repb.DirectoryNode{Name: name, Digest: d})
			case symlinks:
				m.Symlinks = append(m.Symlinks, &repb.SymlinkNode{Name: name, Target: target})
			default:
				m.Files = append(m.Files, &repb.FileNode{Name: name, Digest: d, NodeProperties: properties})
			}
		}
	}
	s.add(s.encode(m))
}

// chain makes directories of which each has the one before, once or several times.
func (s *script) chain() {
	d, levels, width := s.digest(), min(s.count(), maxScriptBlobs/2), s.next()%4+1
	for range levels {
		m := &repb.Directory{}
		for i := range width {
			m.Directories = append(m.Directories, &repb.DirectoryNode{Name: string(rune('a' + i)), Digest: d})
		}
		raw := s.encode(m)
		s.add(raw)
		d = digestBy(s.blake3, raw)
	}
}

func (s *script) command() {
	m := &repb.Command{Arguments: []string{choose(s, "true", "false", "", "a\x00"), s.text()}}
	if choose(s, false, true) {
		m.WorkingDirectory = s.path()
	}
	for range s.next() % 3 {
		m.EnvironmentVariables = append(m.EnvironmentVariables, &repb.Command_EnvironmentVariable{Name: s.path(), Value: s.text()})
	}
	for range s.next() % 4 {
		out, n := s.path(), s.entries()
		for i := range min(n, 1<<20/(len(m.WorkingDirectory)+len(out)+1)) {
			if n == 1 {
				m.OutputPaths = append(m.OutputPaths, out)
			} else {
				m.OutputPaths = append(m.OutputPaths, fmt.Sprintf("a%05d/%s", i, out))
			}
		}
	}
	s.add(s.encode(m))
}

func (s *script) action() {
	m := &repb.Action{CommandDigest: s.digest(), InputRootDigest: s.digest(), DoNotCache: choose(s, false, true), Platform: &repb.Platform{}}
	if seconds := s.number(); seconds != 0 {
		m.Timeout = &durationpb.Duration{Seconds: seconds}
	}
	for range s.next() % 3 {
		m.Platform.Properties = append(m.Platform.Properties, &repb.Platform_Property{
			Name:  choose(s, "pool", "OSFamily", "container-image", "root", "memory", "cpus", "pids", "disk", "rows", ""),
			Value: choose(s, "1", "linux", "host", "docker://sha256:"+cas.Empty.Hash, "sha256:", "-1", "0.5", "9223372036854775807", "") + s.text(),
		})
	}
	s.add(s.encode(m))
}

// outputTree makes a Tree of blobs that are directories.
func (s *script) outputTree() {
	m := &repb.Tree{}
	for i := range s.next() % 8 {
		d, raw := &repb.Directory{}, s.blob()
		if len(raw) > 1<<16 || proto.Unmarshal(raw, d) != nil {
			continue
		}
		if i == 0 {
			m.Root = d
		} else {
			m.Children = append(m.Children, d)
		}
	}
	s.add(s.encode(m))
}
