// Package sandbox runs one command in isolation: a Spec goes in, a Result comes out. It knows nothing
// about builds, bids, digests or money, and never touches the network or a store. With any Runner,
// two runs of one Spec see the same user, names, paths, modes and times, and no process is left when
// Run returns.
//
// The package's types and limits compile on every operating system, because clients use them. The code that
// touches files or the kernel is for Linux only.
package sandbox

import (
	"context"
	"errors"
	"io"
	"os"
	"time"
)

// These constants are the default environment of every command.
const (
	UID      = 65534    // the command's user id and group id; the command is in no other group
	Hostname = "gavel"  // the host name inside the sandbox
	WorkRoot = "/build" // the writable directory with the input tree
	Umask    = 0o022
)

// ErrRefused is wrapped by errors about a Spec that this runner will never run.
// The request is at fault, so a retry is pointless.
var ErrRefused = errors.New("refused by the sandbox")

// ErrUnavailable is wrapped by errors of the runner itself, such as a stopped
// container engine or a kernel that refuses a namespace. The same Spec may run
// elsewhere or later.
var ErrUnavailable = errors.New("the sandbox is not available")

// HostRoot is the Spec.Root that gives the command the machine's own /usr, /bin, /lib*, GOROOT and a filtered /etc, all read-only.
const HostRoot = "host"

// Spec is one command to run.
type Spec struct {
	// Root selects the command's root file system: HostRoot, or an image's config
	// digest ("sha256:" and 64 hex digits).
	Root string
	// Profile is the version of the sandbox's behaviour that the command needs. Run refuses a profile that is not in
	// Description.Profiles. If Root is HostRoot, only Profile.Number must match.
	Profile Profile
	// Argv is the command. If Argv[0] has no slash, it is looked up in the sandbox's PATH.
	Argv []string
	// Env holds "K=V" entries. They are added in order after the sandbox's default variables, and override a default of the same name.
	Env []string
	// WorkDir is where the command starts, relative to WorkRoot; empty means WorkRoot itself.
	WorkDir string
	// InputDir is a host directory with the input tree. It is the read-only lower
	// layer of WorkRoot, and Run never writes to it. The caller must set the files' owners, modes and
	// times; see Description.InputUID.
	InputDir string
	// Outputs are the declared outputs, clean slash-separated paths relative to
	// WorkDir: files, directories, or symlinks.
	Outputs []string
	// OutputDir is an existing empty host directory. Run copies the outputs
	// there, under the same relative paths.
	OutputDir string
	// InlineBytes is the maximum total size of the small output files that Run may return in Result.Inline, instead of writing
	// them to OutputDir. Nothing is returned inline if InlineBytes is 0, or after a timeout.
	InlineBytes int64
	// Log receives stdout and stderr as they are written. If they exceed Limits.LogBytes, Log gets the
	// first part at once and the last part when the command has ended; see CappedLog.
	Log io.Writer
	// Stdout and Stderr, unless nil, also receive the two streams separately, in full and without the sandbox's
	// own messages. Set both or neither. If a writer fails, the rest of its stream is dropped.
	Stdout, Stderr io.Writer
	// Optional says that a declared output may be absent without causing the status MissingOutput. That status still results if the
	// sandbox refuses an output, or if the working directory exists but cannot be entered.
	Optional bool
	// Test says that the command is a test, so missing or refused outputs never change its status. If the sandbox refuses a
	// file in an output directory, the file is skipped and named in Result.Detail.
	Test bool
	// Reports lists the paths in Outputs that the command need not create. A missing report never changes the command's status.
	Reports []string
	// OnDisk puts WorkRoot and /tmp on one file system of Limits.DiskBytes on the machine's disk, so that files do not
	// count as memory. A runner that cannot create such a file system keeps the files in memory, and says so in
	// Result.Detail.
	OnDisk bool
	// Warm, unless nil, holds cache directories that the command may change below /tmp. Set it only if the
	// runner's Description.Warm is true.
	Warm *Warm
	// OutputsAtRoot says that Outputs are relative to WorkRoot and not to WorkDir. "." is then all of WorkRoot.
	// It cannot be combined with Anew.
	OutputsAtRoot bool
	// Wide raises the limit on the number of declared outputs. It also allows output symlinks whose target has ".." after a
	// name, such as "a/../b", if the target stays inside the tree. Earlier releases of Gavel refuse both. So leave Wide unset
	// if a worker of such a release may rebuild the command and must get the same result.
	Wide bool
	// Grace is the time between SIGTERM and SIGKILL when the command reaches its time limit. If Grace is not 0,
	// the outputs are still collected after a timeout. The status is Timeout, no matter how the command exits.
	Grace time.Duration
	// SourceDateEpoch is the value of SOURCE_DATE_EPOCH, in seconds since 1970.
	SourceDateEpoch int64
	// InputEpoch is the timestamp of WorkRoot itself and of the other files that the
	// sandbox creates, in seconds since 1970. 0 means SourceDateEpoch.
	InputEpoch int64
	Limits     Limits
	// Account identifies the command's owner. A runner may reuse one sandbox for
	// successive commands of the same Account, provided that no command leaves anything behind for the
	// next. If Account is empty, the command gets its own sandbox.
	Account string
	// Lost, unless nil, returns the time that the command has lost so far to other load on the machine. The runner extends the
	// time limit by that amount.
	Lost func() time.Duration
	// Started, unless nil, is called when the command starts. Its argument is the host PID of the root of the command's process
	// tree. A runner that cannot find that process does not call Started. Started must not block.
	Started func(first int)
	// Yield, unless nil, makes the command run at the lowest priority until the context is done. The normal priority then returns,
	// but only if the runner has cgroups.
	Yield context.Context
	// Network gives the command the host's network; off by default.
	Network bool
	// Variation changes parts of the fixed environment. Its zero value changes nothing.
	Variation Variation
	// Anew says that an input at the path of a declared output does not count as that output. The output is missing unless the
	// command writes, replaces or links the file, or changes one of its attributes.
	Anew bool

	before map[string]mark // the outputs as Observed found them before the command started, by path below WorkDir
}

// Warm holds cache directories that are kept from one command to the next. It has a Mount if the runner's commands have
// their own user (Description.InputUID is not -1), and otherwise a Fill.
type Warm struct {
	// Mount is a detached mount (not yet attached to any path) that can be used for only one Run. Its
	// directories are named 0, 1, and so on. Directory i appears in the sandbox at Dirs[i].
	Mount *os.File
	// Dirs are clean paths relative to /tmp. No path is inside another.
	Dirs []string
	// Fill copies the directories' content into the command's /tmp, where Dirs exist and are empty. It is called before
	// the command starts. A duplicate of tmp stays readable after Run, and keeps the files in memory until it is closed.
	Fill func(ctx context.Context, tmp *os.File) error
	// Bytes and Entries are the most that Fill writes. They do not count against the command's limits.
	Bytes, Entries int64
}

// InMemory is the Result.Detail of a command that asked for OnDisk, but whose files had to stay in memory.
const InMemory = "this worker could not give the command its disk, so written files counted as memory"

// Yields reports whether the command should have the lowest priority now.
func (s *Spec) Yields() bool { return s.Yield != nil && s.Yield.Err() == nil }

// Limits holds the resource limits of one command. A zero field means the value
// in DefaultLimits.
type Limits struct {
	TimeMillis  int64 // wall-clock time from start to exit
	MemoryBytes int64 // resident memory of all the command's processes together
	CPUMillis   int64 // thousandths of a CPU: 1500 is one and a half; 0 means Profile.DefaultCPUMillis
	Pids        int64 // processes and threads at once
	DiskBytes   int64 // bytes that the command may write to each of WorkRoot and /tmp; with Spec.OnDisk, to both together
	LogBytes    int64 // bytes of log that are kept; a notice marks the dropped middle
	// QuotaMillis limits processor time in thousandths of a CPU. Unlike CPUMillis, it does not change how many CPUs the command sees.
	QuotaMillis int64
	// MachineBytes stops the command before MemoryBytes, on a machine with less memory. Unlike MemoryBytes, it changes
	// nothing that the command sees. 0 means that the machine has enough.
	MachineBytes int64
}

// Status is how a command ended.
type Status uint8

// These are the ways in which a command can end. Only Exited and MissingOutput have an exit code. No
// outputs are collected after OOM. After Timeout they are collected only with Spec.Grace.
const (
	Exited        Status = 1 // ended by itself, with Result.ExitCode
	Signaled      Status = 2 // killed by Result.Signal, not by the time or memory limit
	Timeout       Status = 3 // killed at Limits.TimeMillis
	OOM           Status = 4 // killed at Limits.MemoryBytes
	MissingOutput Status = 5 // exited 0 but a declared output was not made (or is not a file, directory or symlink)
)

// Result describes how a command ended and which outputs it made.
type Result struct {
	Status   Status
	ExitCode int // 0..255; set for Exited and MissingOutput
	Signal   int // set for Signaled
	// Inline holds the small output files that are returned in memory instead of in OutputDir; see Spec.InlineBytes.
	Inline []InlineFile
	// Missing lists declared outputs that were not made, in Spec order.
	Missing []string
	// Untouched lists the outputs in Missing that exist, but only as inputs that the command did not touch (see Spec.Anew).
	// LeftOut counts the untouched inputs inside each output directory.
	Untouched []string
	LeftOut   []LeftOut
	// Detail is a human-readable explanation of why a command ended abnormally. For example, it names the limit that was hit, a
	// missing output (and files with similar names), or the reason why an output was refused. It is never used to compare
	// results.
	Detail string
	// SetupNanos is the time until the command started, and RunNanos is how long
	// it ran. Both use the monotonic clock.
	SetupNanos, RunNanos int64
	// CPUNanos is the processor time of the command's processes that have ended and were waited for. It is 0 if
	// the sandbox was killed with the command.
	CPUNanos     int64
	LogTruncated bool
}

// InlineFile is an output, or a file in an output directory, that is returned in memory.
type InlineFile struct {
	Path       string
	Executable bool
	Content    []byte
	Sum        [32]byte // the SHA-256 of Content
}

// Note adds a sentence to Detail.
func (res *Result) Note(text string) {
	if res.Detail != "" {
		res.Detail += "; "
	}
	res.Detail += text
}

// LeftOut counts the files that were not collected from one output directory, because they are inputs that the command did not touch.
type LeftOut struct {
	Output string
	Files  int
	One    string // one of these files, as an example
}

// A mark records a directory entry's inode and ctime, to detect whether the command replaced or touched the entry.
// Unlike mtime, ctime cannot be set by a command.
type mark struct {
	inode   uint64
	changed int64 // in nanoseconds
	dir     bool
}

// Description describes a Runner's abilities and its requirements for input files.
type Description struct {
	Name string // "native", "docker", "oci" or "process"
	// InputUID and InputGID are the owner that input files must have on the host,
	// so that the command sees them as its own. They are -1 if the caller cannot
	// and need not change owners.
	InputUID, InputGID int
	// Profiles lists all profiles that the runner supports. The preferred profile comes first.
	Profiles []Profile
	// CannotVary names the fields of Variation that Run refuses here, such as "Clock".
	CannotVary []string
	// Warm says that Run supports Spec.Warm.
	Warm bool
	// CopiesInputs says that the runner copies a command's inputs into the machine's memory. That memory is needed in
	// addition to Limits.MemoryBytes.
	CopiesInputs bool
	// Notes describe weaker guarantees on this machine, such as limits enforced
	// by polling. The caller should show them at startup.
	Notes []string
}

// InputsTrier is an optional interface of a Runner. It tests whether a sandbox can use an input directory that only the calling
// process can see.
type InputsTrier interface {
	// TryInputs sets up a sandbox with the inputs in dir, but runs no command.
	TryInputs(ctx context.Context, dir string) error
}

// Runner runs commands. It is safe for concurrent use.
type Runner interface {
	// Run runs one command to completion. The Result describes the command. An error means that
	// the sandbox failed, and wraps ErrRefused or ErrUnavailable. When ctx ends, Run kills
	// the command and returns ctx's error. No process of the command is left when Run
	// returns.
	Run(ctx context.Context, s Spec) (Result, error)
	// Roots lists the values of Spec.Root that Run can serve now, sorted.
	Roots(ctx context.Context) ([]string, error)
	Describe() Description
	// Close waits for running commands to end, and then releases the runner's resources.
	Close() error
}
