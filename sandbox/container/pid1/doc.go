// Package pid1 is the first process of a container. It starts the command, reaps orphaned
// processes, and reports how the command ended. An engine's exit code cannot tell that,
// because exit 137 and SIGKILL look the same there. It never changes the network, mounts or
// privileges; the engine has set them before. It ends when the command ends, and also when
// its standard input ends, so that no container outlives its worker.
//
// It communicates only by its three standard streams. An Order comes on standard input. The
// command's stdout and stderr go to standard output, in the order in which they were
// written, or in Frames. Report lines go to standard error, which the command does not get.
package pid1

// Path is where this program is mounted in the container. The program is also started under this name, which tells a
// gavel binary to run as PID 1.
const Path = "/.gavel-init"

// Threads is how much of a container's process limit this program may need. It covers the threads of the Go runtime
// with one processor, and spareThreads.
const Threads = 32

// spareThreads is how many idle threads are created before the command starts. The Go runtime crashes if it needs
// another thread and cannot create one. Four are too few when a fork bomb has thousands of processes.
const spareThreads = 16
