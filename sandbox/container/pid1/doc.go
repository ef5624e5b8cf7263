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

// Path is where the engine shows this program in the container. The program is also started
// under this name, which tells a gavel binary to run as PID 1.
const Path = "/.gavel-init"

// Threads is the most processes and threads that this program needs of a container's limit:
// those that the Go runtime makes with one processor, and spareThreads.
const Threads = 32

// spareThreads are made before the command starts, so that no thread has to be made
// afterwards. Four were too few for a fork bomb with thousands of processes: if the runtime
// finds no idle thread it makes another, and if it cannot it ends the process.
const spareThreads = 16
