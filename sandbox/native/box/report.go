package box

import "golang.org/x/sys/unix"

// Kind is the kind of a Report.
type Kind uint8

// The reports of the spawner and the box to the runner, over one control socket.
const (
	Spawned      Kind = iota + 1 // from the spawner: the box runs; carries its pidfd
	SpawnFailed                  // from the spawner: the box could not be started; Errno says why
	Ready                        // from the box: everything is built; carries WorkRoot's directory
	SetupFailed                  // from the box: Text says which step failed, and Errno why
	LaunchFailed                 // from the box: the command cannot be executed; Errno says why
	Exited                       // from the box: the command exited with Code
	Signaled                     // from the box: the command was killed by signal Code
	MemoryOver                   // from the box: the processes exceeded Plan.PollBytes
	Killed                       // from the spawner: the box itself was killed by signal Code
)

// Report is one message to the runner. Nanos is how long the command ran, and CPU its processor time in
// nanoseconds. Kept means that every process of the command is dead and that the box waits for another plan.
type Report struct {
	Kind  Kind
	Code  int32
	Errno unix.Errno
	Nanos int64
	CPU   int64
	Kept  bool
	Full  bool  // the command left no room for files
	Begun int64 // the most processes and threads that it and the box had at once; only with Plan.PollBytes
	Text  string
}

// MaxReportBytes is the longest encoding of a Report. Encode cuts longer texts.
const MaxReportBytes = 1024

// Encode returns the encoded report.
func (r Report) Encode() []byte {
	var e encoder
	e.u64(uint64(r.Kind))
	e.u64(uint64(int64(r.Code)))
	e.u64(uint64(r.Errno))
	e.u64(uint64(r.Nanos))
	e.u64(uint64(r.CPU))
	e.bool(r.Kept)
	e.bool(r.Full)
	e.u64(uint64(r.Begun))
	e.str(r.Text[:min(len(r.Text), MaxReportBytes-9*8)])
	return e.b
}

// DecodeReport decodes what Encode returned.
func DecodeReport(b []byte) (Report, error) {
	d := decoder{b: b}
	r := Report{Kind: Kind(d.max(uint64(Killed))), Code: d.i32(), Errno: unix.Errno(d.max(4095)), Nanos: int64(d.u64()), CPU: int64(d.u64()), Kept: d.bool(),
		Full: d.bool(), Begun: int64(d.u64()), Text: d.str()}
	if d.bad || len(d.b) != 0 || r.Kind == 0 {
		return Report{}, ErrEncoding
	}
	return r, nil
}

// PlanMessage begins the message that the runner sends to a box for each command. An encoded Plan of at most
// InlineBytes follows it. A longer Plan is in a file, whose descriptor is the message's first. The next descriptors are
// the one or two log pipes, and then the trees of the steps in order.
const PlanMessage = "plan"

// InlineBytes is the largest encoded Plan that is sent in the body of a message. A larger Plan is passed in a file.
const InlineBytes = 32 << 10

// GoMessage is the body of the second message, if Plan.Waits is set. It means that the
// runner has recorded the outputs in the build directory, and the command may start.
const GoMessage = "go"

// GraceMessage comes while a command runs, before the runner sends SIGTERM to its processes. The box then waits for all
// of them, and gets no further plan.
const GraceMessage = "grace"

// Request asks the spawner for a box. It carries the descriptors of the control socket and
// of the cgroup.procs files to join.
type Request struct {
	Network bool // keep the machine's network
	// UID is the user and group of the first process inside the sandbox.
	UID int
	// Ranged maps the sandbox's users to the range of host users that begins at HostBase, which needs a privileged spawner.
	// Without Ranged, the sandbox has only one user, who is mapped to the spawner's own user.
	Ranged bool
	// Single maps the sandbox's only user to the host user HostSingle, instead of to the spawner's own user. It needs a
	// privileged spawner, and cannot be combined with Ranged.
	Single bool
	// Clock means that the command will have its own time of day. The first process then answers
	// its calls, so its threads must wake on time.
	Clock bool
}

// maxFDs is how many file descriptors one message may carry. A request to start a sandbox carries a socket and the
// files of up to three cgroup hierarchies. A message that starts a command carries its Plan, its log pipes, its inputs,
// the root directory, /etc and GOROOT.
const maxFDs = 16

// Encode returns the encoded request.
func (q Request) Encode() []byte {
	var e encoder
	e.bool(q.Network)
	e.u64(uint64(q.UID))
	e.bool(q.Ranged)
	e.bool(q.Single)
	e.bool(q.Clock)
	return e.b
}

// DecodeRequest decodes what Encode returned.
func DecodeRequest(b []byte) (Request, error) {
	d := decoder{b: b}
	q := Request{Network: d.bool(), UID: int(d.max(Users - 1)), Ranged: d.bool(), Single: d.bool(), Clock: d.bool()}
	if d.bad || len(d.b) != 0 {
		return Request{}, ErrEncoding
	}
	return q, nil
}

// send sends one report. If fd is not negative, the report carries it.
func (r Report) send(socket, fd int) error {
	var rights []byte
	if fd >= 0 {
		rights = unix.UnixRights(fd)
	}
	for {
		err := unix.Sendmsg(socket, r.Encode(), rights, nil, unix.MSG_NOSIGNAL)
		if err != unix.EINTR {
			return err
		}
	}
}
