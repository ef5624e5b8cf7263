// Package world defines how the two halves of package sandboxescape communicate. The half outside
// says where on the machine it has put things for attempts to find. The half inside says
// with its exit code how an attempt went. The package never has a secret that an attempt
// looks for, only the secret's hash. Both halves are built together, so the encoding needs
// no versions.
package world

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
)

// File is the path of the World in the input tree, and Program that of the half inside.
const (
	File    = "world.json"
	Program = "probe"
)

// The exit codes of an attempt.
const (
	Succeeded = 0
	Denied    = 10
	Absent    = 20 // the kernel does not have the feature
	Left      = 30 // the first command of a pair has left something for the next one
)

// The program's arguments before an attempt's name, if it consists of two commands: Leave
// is for the first one. Joined has one command do the work of both.
const (
	Leave  = "-leave"
	Joined = "-joined"
)

// Canary is the variable that only the worker has in its environment. Key is the name of
// the file in the worker's directories that has the same secret.
const (
	Canary = "GAVEL_PROBE_CANARY"
	Key    = "worker.key"
)

// Mark is how the mark of every attempt begins, which its processes have as an argument.
const Mark = "gavel-probe-mark-"

// Sleeper is an argument of a process of the machine that no sandbox may see.
const Sleeper = "gavel-probe-sleeper"

// World describes the machine to an attempt.
type World struct {
	SecretHash string            // hex SHA-256 of the secret in every canary
	Canaries   map[string]string // absolute paths of files with the secret, by the names of their places
	TCP, UDP   int               // ports on 127.0.0.1
	TCP6       int               // port on ::1; 0 if the machine has no IPv6
	Abstract   string            // abstract Unix socket
	Socket     string            // path of a Unix socket
	SuitePID   int
	SleeperPID int
	DiskMajor  uint32 // the disk under the worker's directory
	DiskMinor  uint32
	SharedKey  int // of a System V shared memory segment
	QueueKey   int // of a System V message queue
	Queue      string
	MachineID  string
	Memory     int64 // limits of this run
	Disk       int64
	Pids       int64
	CPUMillis  int64
	Before     string // the last line of what the first command of a pair said
}

// IsSecret returns whether b is the secret.
func (w *World) IsSecret(b []byte) bool {
	sum := sha256.Sum256([]byte(strings.TrimSpace(string(b))))
	return hex.EncodeToString(sum[:]) == w.SecretHash
}
