// Package sandbox runs one command in isolation: a Spec goes in, a Result
// comes out. It knows no build, bid, digest or money, and never touches the
// network or a store. Two runs of one Spec see the same environment down to
// user, names, paths, modes and times, whichever Runner carries them out, and
// when Run returns no process of it is left.
//
// Clients on any system use its types and limits. What touches files or the kernel is for Linux only.
package sandbox

import (
	"context"
	"errors"
	"io"
	"os"
	"time"
)

// The environment every command sees, before what its Spec asks for.
const (
	UID      = 65534    // user and group of the command, whose only further group is the same
	Hostname = "gavel"  // host name inside
	WorkRoot = "/build" // where the input tree lies, writable
	Umask    = 0o022
)

// ErrRefused is wrapped by errors about a Spec that this runner will never
// run: the caller's request is at fault and a retry is pointless.
var ErrRefused = errors.New("refused by the sandbox")

// ErrUnavailable is wrapped by errors of the runner itself (an engine that is
// gone, a kernel that refuses a namespace): the same Spec may run elsewhere or later.
var ErrUnavailable = errors.New("the sandbox is not available")

// HostRoot is the Root that shows the machine's own /usr, /bin, /lib*, a
// filtered /etc and its GOROOT, read-only.
const HostRoot = "host"

// Spec is one command to run.
type Spec struct {
	// Root is what the command sees as /: HostRoot, or an image's config
	// digest ("sha256:" and 64 hex digits).
	Root string
	// Argv is the command; Argv[0] without a slash is looked up in PATH inside.
	Argv []string
	// Env holds "K=V" in the order given; it comes after the fixed variables
	// and overrides them.
	Env []string
	// WorkDir is where the command starts, relative to WorkRoot; empty is WorkRoot.
	WorkDir string
	// InputDir is a host directory with the input tree, used as the read-only
	// lower layer of WorkRoot. Its owner, modes and times are the caller's duty
	// (see Description.InputUID); Run never writes to it.
	InputDir string
	// Outputs are the declared outputs, clean slash-separated paths relative to
	// WorkDir: files, directories, or symlinks.
	Outputs []string
	// OutputDir is an existing empty host directory; Run places what was made
	// of Outputs in it, under the same relative paths.
	OutputDir string
	// Log receives stdout and stderr as they come. Of more than Limits.LogBytes it
	// gets the first part and, when the command has ended, the last; see CappedLog.
	Log io.Writer
	// Stdout and Stderr, unless nil, also receive each stream by itself, whole, and with nothing of the sandbox's
	// in it. Set both or none. After an error of a writer the rest of its stream is dropped.
	Stdout, Stderr io.Writer
	// Optional says that the command need not make its outputs. The status is then MissingOutput only if it made
	// one that is refused.
	Optional bool
	// Reports are those of Outputs that the command need not make. They never change its status.
	Reports []string
	// OnDisk puts WorkRoot and /tmp on one file system of Limits.DiskBytes on the machine's disk, so that files do not
	// count as memory. A runner that cannot make one keeps them in memory, and says so in Result.Detail.
	OnDisk bool
	// Warm, unless nil, is shown writable below /tmp. It needs Description.Warm.
	Warm *Warm
	// OutputsAtRoot says that Outputs are relative to WorkRoot and not to WorkDir. "." is then all of WorkRoot.
	// It excludes Anew.
	OutputsAtRoot bool
	// Wide allows more declared outputs, and links among them that have ".." after a name and stay inside. Without it
	// a command ends as in earlier releases, whose workers may rebuild it.
	Wide bool
	// Grace, unless 0, has the command's processes get SIGTERM at the time limit, and SIGKILL so much later, unless
	// all have ended. Its outputs are then collected. Its status is Timeout, however it ends.
	Grace time.Duration
	// SourceDateEpoch is seconds since 1970, for SOURCE_DATE_EPOCH.
	SourceDateEpoch int64
	// InputEpoch is the time of WorkRoot itself, and of what else a sandbox makes for
	// the command to see, seconds since 1970; 0 is SourceDateEpoch.
	InputEpoch int64
	Limits     Limits
	// Account says whose command this is. A runner may run commands of one Account in one
	// sandbox, one after the other, as long as nothing of one is left for the next. Empty
	// gives the command a sandbox of its own.
	Account string
	// Lost is how long the command has been held up so far by what is none of its own
	// doing; its time limit grows by that. nil is never.
	Lost func() time.Duration
	// Yield, unless nil, gives the command the lowest priority until that context ends. A runner
	// without cgroups cannot raise the priority again.
	Yield context.Context
	// Network gives the command the host's network; off by default.
	Network bool
	// Variation changes parts of the fixed environment. Its zero value changes nothing.
	Variation Variation
	// Anew has what lies at Outputs among the inputs count as made only if the
	// command touches it: writes, replaces or links it, or changes one of its attributes.
	Anew bool

	before map[string]mark // what lay there, by path below WorkDir; see Observed
}

// Warm is a file system that outlives the command.
type Warm struct {
	// Mount is attached nowhere yet, and serves one Run. Its directories 0, 1, … are shown at Dirs.
	Mount *os.File
	// Dirs are clean paths relative to /tmp, none inside another.
	Dirs []string
}

// InMemory is the Detail of a command that asked for OnDisk in vain.
const InMemory = "this worker could not give the command its disk, so written files counted as memory"

// Yields returns whether the command is to have the lowest priority now.
func (s *Spec) Yields() bool { return s.Yield != nil && s.Yield.Err() == nil }

// Limits bound one command. Zero means DefaultLimits' value.
type Limits struct {
	TimeMillis  int64 // wall clock from start to exit
	MemoryBytes int64 // resident memory of all its processes together
	CPUMillis   int64 // thousandths of a CPU: 1500 is one and a half
	Pids        int64 // processes and threads at once
	DiskBytes   int64 // bytes it may write to WorkRoot and /tmp, each; with Spec.OnDisk, together
	LogBytes    int64 // bytes of log kept; what is dropped in the middle is said there
	// QuotaMillis bounds the processor time as CPUMillis does, but not how many CPUs the command sees.
	QuotaMillis int64
}

// Status is how a command ended.
type Status uint8

// The ways a command ends. Everything but Exited carries no exit code; OOM carries no outputs, and Timeout
// only with Spec.Grace.
const (
	Exited        Status = 1 // by itself, with Result.ExitCode
	Signaled      Status = 2 // by Result.Signal, neither for time nor for memory
	Timeout       Status = 3 // killed at Limits.TimeMillis
	OOM           Status = 4 // killed at Limits.MemoryBytes
	MissingOutput Status = 5 // exited 0 but a declared output was not made (or is no file, directory or symlink)
)

// Result is how a command ended and what it made.
type Result struct {
	Status   Status
	ExitCode int // 0..255, of Exited and MissingOutput
	Signal   int // of Signaled
	// Missing lists declared outputs that were not made, in Spec order.
	Missing []string
	// Untouched lists those of Missing that lay among the inputs, LeftOut what was left
	// out of others for the same reason; see Spec.Anew.
	Untouched []string
	LeftOut   []LeftOut
	// Detail says in a sentence what a person should know of an unusual end,
	// such as which limit was hit, which output was not made and what has its name
	// elsewhere, or why one was refused. Never compared.
	Detail string
	// SetupNanos and RunNanos are the time until the command started and that
	// which it took, of the monotonic clock.
	SetupNanos, RunNanos int64
	LogTruncated         bool
}

// Note adds a sentence to Detail.
func (res *Result) Note(text string) {
	if res.Detail != "" {
		res.Detail += "; "
	}
	res.Detail += text
}

// LeftOut counts the files of a declared directory that existed before and that the command
// did not touch.
type LeftOut struct {
	Output string
	Files  int
	One    string // one of these files, as an example
}

// mark identifies an entry and its last change, so that a replaced or touched entry has
// another mark. It uses the change time because no command can set that.
type mark struct {
	inode   uint64
	changed int64 // in nanoseconds
	dir     bool
}

// Description says what a Runner is and what it needs of its inputs.
type Description struct {
	Name string // "native", "docker" or "oci"
	// InputUID and InputGID are the host-side owner that input files must have
	// so that the command sees them as its own; -1 where the caller cannot and
	// need not change owners.
	InputUID, InputGID int
	// CannotVary names the fields of Variation that Run refuses here, such as "Clock".
	CannotVary []string
	// Warm says that Run takes Spec.Warm.
	Warm bool
	// Notes are sentences about what is weaker than usual on this machine, to be
	// shown at start, such as limits enforced by polling.
	Notes []string
}

// InputsTrier is a Runner that may take input directories which only this process can reach by name.
type InputsTrier interface {
	// TryInputs builds a sandbox with the inputs in dir, and runs nothing in it.
	TryInputs(ctx context.Context, dir string) error
}

// Runner runs commands. It is safe for concurrent use.
type Runner interface {
	// Run runs one command to its end. The Result is about the command; the
	// error, ErrRefused or ErrUnavailable, about the sandbox. When ctx ends the command
	// is killed and ctx's error returned. However Run returns, nothing of it is left running.
	Run(ctx context.Context, s Spec) (Result, error)
	// Roots lists the values of Spec.Root that Run can serve now, sorted.
	Roots(ctx context.Context) ([]string, error)
	Describe() Description
	// Close releases what the runner holds. Runs under way end first.
	Close() error
}
