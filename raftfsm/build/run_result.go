package build

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"path"
	"slices"
	"strings"
	"unicode/utf8"

	"gavel/raftfsm/wire"
)

// Status is how a command ended.
type Status uint8

// These are the ways in which a command can end. A result with StatusTimeout or StatusOOM has no outputs, because the
// files that a killed command leaves depend on when it was killed.
const (
	StatusExited        Status = 1
	StatusSignaled      Status = 2
	StatusTimeout       Status = 3
	StatusOOM           Status = 4
	StatusMissingOutput Status = 5
)

var statusNames = map[Status]string{
	StatusExited: "exited", StatusSignaled: "signaled", StatusTimeout: "timeout",
	StatusOOM: "out-of-memory", StatusMissingOutput: "missing-output",
}

func (s Status) String() string {
	if n, ok := statusNames[s]; ok {
		return n
	}
	return fmt.Sprintf("status-%d", uint8(s))
}

// ResourceLimit reports whether the command was stopped by a time or memory limit. The machine may be the cause, so a
// worker never loses its whole stake for such a result.
func (s Status) ResourceLimit() bool { return s == StatusTimeout || s == StatusOOM }

// OutputType is the type of an output: a file, a directory or a symlink.
type OutputType uint8

// These are the types of outputs.
const (
	OutputFile    OutputType = 1
	OutputDir     OutputType = 2
	OutputSymlink OutputType = 3
)

// Output is one path of a result.
type Output struct {
	Path       string // clean, slash-separated, relative to the working directory
	Type       OutputType
	Executable bool     // of files
	Target     string   // of symlinks
	Digest     [32]byte // SHA-256 of a file's content
	Size       uint64   // bytes of a file
}

// Code encodes or decodes the value in its canonical form.
func (o *Output) Code(c *wire.Coder) {
	c.String(&o.Path, MaxPathBytes)
	c.U8((*uint8)(&o.Type))
	c.Bool(&o.Executable)
	c.String(&o.Target, MaxPathBytes)
	c.Bytes32(&o.Digest)
	c.U64(&o.Size)
}

// Manifest is the full result of a run, which validators compare. It contains neither the build's log nor times,
// because those differ between honest machines.
type Manifest struct {
	Status   Status
	ExitCode uint32 // 0..255, of StatusExited and StatusMissingOutput
	Signal   uint32 // of StatusSignaled
	// Outputs holds every file, directory and symlink of the declared outputs,
	// directories expanded, sorted by Path bytewise, without repeats.
	Outputs []Output
}

// Code encodes or decodes the value in its canonical form.
func (m *Manifest) Code(c *wire.Coder) {
	c.U8((*uint8)(&m.Status))
	c.U32(&m.ExitCode)
	c.U32(&m.Signal)
	wire.Records(c, &m.Outputs, MaxOutputs)
	if c.Decoding() && c.Err() == nil {
		if err := m.Validate(); err != nil {
			c.Refuse("%v", err)
		}
	}
}

// Validate checks a manifest's form: status, ranges, and order and paths of outputs.
func (m *Manifest) Validate() error {
	if _, ok := statusNames[m.Status]; !ok {
		return fmt.Errorf("unknown %v", m.Status)
	}
	if m.ExitCode > 255 || m.Signal > 64 {
		return fmt.Errorf("exit code %d or signal %d is out of range", m.ExitCode, m.Signal)
	}
	if m.Status.ResourceLimit() && len(m.Outputs) > 0 {
		return fmt.Errorf("a result that hit a resource limit must have no outputs, but has %d", len(m.Outputs))
	}
	for i := range m.Outputs {
		if i > 0 && m.Outputs[i-1].Path >= m.Outputs[i].Path {
			return fmt.Errorf("outputs out of order at %q", m.Outputs[i].Path)
		}
		if err := m.Outputs[i].validate(); err != nil {
			return err
		}
	}
	return nil
}

func (o *Output) validate() error {
	if !CleanPath(o.Path) {
		return fmt.Errorf("output path %q is not a clean relative path", o.Path)
	}
	isFile, isLink := o.Type == OutputFile, o.Type == OutputSymlink
	switch {
	case o.Type < OutputFile || o.Type > OutputSymlink:
		return fmt.Errorf("output %q has unknown type %d", o.Path, o.Type)
	case !isFile && (o.Executable || o.Size != 0 || o.Digest != [32]byte{}):
		return fmt.Errorf("output %q is not a file but has a file's fields", o.Path)
	case isLink != (o.Target != ""):
		return fmt.Errorf("output %q: only a symlink has a target, and it must have one", o.Path)
	}
	return nil
}

// CleanPath reports whether p is a clean relative path: not empty, without "." or ".." parts and without NUL. It must
// also be valid UTF-8, because attestations contain it as JSON.
func CleanPath(p string) bool {
	return p != "" && len(p) <= MaxPathBytes && p != "." && p != ".." && !strings.HasPrefix(p, "/") &&
		!strings.HasPrefix(p, "../") && !strings.ContainsRune(p, 0) && utf8.ValidString(p) && path.Clean(p) == p
}

// Sort sorts Outputs as Validate requires.
func (m *Manifest) Sort() {
	slices.SortFunc(m.Outputs, func(a, b Output) int { return cmp.Compare(a.Path, b.Path) })
}

// Bytes is the manifest's canonical encoding, which is stored as a blob.
func (m *Manifest) Bytes() []byte { return wire.Encode(m) }

// Shape returns a digest of the outputs' paths, types and modes and of the command's exit status, without the files'
// contents. The results of a non-deterministic build are expected to have the same shape.
func (m *Manifest) Shape() [32]byte {
	h := wire.NewHasher("shape").U64(uint64(m.Status)).U64(uint64(m.ExitCode)).U64(uint64(m.Signal)).U64(uint64(len(m.Outputs)))
	for i := range m.Outputs {
		o := &m.Outputs[i]
		exec := uint64(0)
		if o.Executable {
			exec = 1
		}
		h.Text(o.Path).U64(uint64(o.Type)).U64(exec)
	}
	return h.Sum()
}

// Summary is the part of a result that the state machine stores. The full manifest is stored as a blob.
type Summary struct {
	Status   Status
	ExitCode uint32
	Signal   uint32
	Shape    [32]byte // Manifest.Shape
	Content  [32]byte // SHA-256 of Manifest.Bytes
	// ManifestBytes and OutputBytes are the sizes of the manifest and of all outputs, which the worker has to upload.
	ManifestBytes, OutputBytes uint64
}

// Code encodes or decodes the value in its canonical form.
func (s *Summary) Code(c *wire.Coder) {
	c.U8((*uint8)(&s.Status))
	c.U32(&s.ExitCode)
	c.U32(&s.Signal)
	c.Bytes32(&s.Shape)
	c.Bytes32(&s.Content)
	c.U64(&s.ManifestBytes)
	c.U64(&s.OutputBytes)
}

// Summarise derives the summary of a manifest.
func (m *Manifest) Summarise() Summary {
	raw := m.Bytes()
	s := Summary{Status: m.Status, ExitCode: m.ExitCode, Signal: m.Signal, Shape: m.Shape(), Content: sha256.Sum256(raw), ManifestBytes: uint64(len(raw))}
	for i := range m.Outputs {
		s.OutputBytes += m.Outputs[i].Size
	}
	return s
}

// Digest returns the digest of a result, which workers commit to and the verdict compares:
//
//	H("result" ‖ status ‖ exit code ‖ signal ‖ shape ‖ content ‖ manifest bytes ‖ output bytes)
func (s *Summary) Digest() [32]byte {
	return wire.NewHasher("result").U64(uint64(s.Status)).U64(uint64(s.ExitCode)).U64(uint64(s.Signal)).
		Fixed(s.Shape).Fixed(s.Content).U64(s.ManifestBytes).U64(s.OutputBytes).Sum()
}

// Opening is a worker's result, with the nonce and other data that its commitment covers. It stays secret until every
// worker of the round has committed.
type Opening struct {
	Summary Summary
	Nonce   [32]byte
	// StartedWallMillis and FinishedWallMillis are the start and end of the run on the worker's wall clock, in milliseconds
	// since 1970. They appear in the worker's provenance statement. A metered pool pays by them, and the supplements for
	// long runs depend on them. They do not affect the verdict.
	StartedWallMillis, FinishedWallMillis int64
	// Signature is the worker's signature over its provenance statement. Every coordinator can derive that statement from
	// the build, this opening and the manifest. So the statement is signed even if the worker dies right after committing.
	Signature []byte
	// Findings are the results of the worker's extra runs in a varied environment, if the terms ask for such runs.
	Findings Findings
	// Rows has the RowDigest of each action (row) of a shift, which is a build of many short actions. It is set only under
	// RuleRowsCompared.
	Rows []ID
	// Annex describes the run's side outputs, such as reports and printed text, which are not part of its result. It is set
	// only under RuleAnnex.
	Annex Annexed
	// Work records how long the run took, and proves that its worker had the output files.
	Work Work
	// Warm is true if the run reused the cache directories that the terms name. It is set only under RuleWarmBuilds.
	Warm bool
}

// Code encodes or decodes the value in its canonical form.
func (o *Opening) Code(c *wire.Coder) {
	o.Summary.Code(c)
	c.Bytes32(&o.Nonce)
	c.I64(&o.StartedWallMillis)
	c.I64(&o.FinishedWallMillis)
	c.Blob(&o.Signature, MaxSignatureBytes)
	o.codeFindingsAndRows(c)
}

// Commitment returns the hash that hides the opening until it is revealed. The hash covers every field except
// Signature.
func (o *Opening) Commitment(cluster, worker, build [32]byte) [32]byte {
	return Commitment(cluster, o.Summary.Digest(), worker, build, o.blind())
}

// blind returns the nonce for the opening's commitment. It mixes Findings, Rows, Annex, Work and Warm into
// o.Nonce, so that the commitment covers them. If the worker has measured times, it mixes these in last:
//
//	H("measured" ‖ nonce ‖ started ‖ finished)
//
// So the coordinator that proposes the opening cannot change the times by which a metered pool pays.
func (o *Opening) blind() [32]byte {
	nonce := blindWarm(o.Work.blind(o.Annex.blind(blindRows(o.Findings.Blind(o.Nonce), o.Rows))), o.Warm)
	if o.StartedWallMillis == 0 && o.FinishedWallMillis == 0 {
		return nonce
	}
	return wire.NewHasher("measured").Fixed(nonce).I64(o.StartedWallMillis).I64(o.FinishedWallMillis).Sum()
}

// Commitment is H("commit" ‖ cluster ‖ result digest ‖ worker key ‖ build ‖ nonce). It
// names no round, so that a worker cannot tell whether it sits on a panel.
func Commitment(cluster, result, worker, build, nonce [32]byte) [32]byte {
	return wire.NewHasher("commit").Fixed(cluster).Fixed(result).Fixed(worker).Fixed(build).Fixed(nonce).Sum()
}

// flagWork is a bit in the encoded Finding of an Opening. If it is set, the opening's Work follows.
const flagWork = 0x20

// Work holds a worker's data about the run itself: its duration, and proof that the worker had the outputs. It is not
// part of the result that validators compare.
type Work struct {
	// Millis is how long the command ran, measured by a monotonic clock. It is at least 1. For a build of many actions (a
	// shift) it is the sum over all actions. It is set only under RuleDeclaredSize.
	Millis uint32
	// Salted is a salted digest of the outputs, which proves that the worker had their bytes. It may be zero, and is set
	// only under RuleSaltedOutputs.
	Salted ID
}

// Code encodes or decodes the value in its canonical form.
func (w *Work) Code(c *wire.Coder) {
	c.U32(&w.Millis)
	c.Bytes32(&w.Salted)
	if c.Err() == nil && *w == (Work{}) {
		c.Refuse("an empty record of work must be omitted")
	}
}

// blind mixes w into a commitment's nonce, so that the commitment covers w too: H("work" ‖ nonce ‖ milliseconds ‖
// salted). If w is empty, it returns nonce unchanged.
func (w *Work) blind(nonce ID) ID {
	if *w == (Work{}) {
		return nonce
	}
	return wire.NewHasher("work").Fixed(nonce).U64(uint64(w.Millis)).Fixed(w.Salted).Sum()
}
