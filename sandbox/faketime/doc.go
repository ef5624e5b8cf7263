// Package faketime gives one command and all its descendants their own time of day, whatever
// libc they use and however they are linked. It changes no other process, no file's times
// on disk, and no clock that only measures durations. It opens no way out of a sandbox: it
// writes only times, only into the memory of the process that asked, and only where that
// process asked for them. It imports only the standard library and x/sys, without fmt, so
// that the small first processes of sandboxes can link it.
//
// There are three roles. The launcher recognises its role by argv[0]:
//
//	          ┌───────────────── PID 1 ──────────────────┐
//	          │  tracer and reaper        answerer       │
//	          │  (one locked thread)      (one thread)   │
//	          └──▲──────────────────────────▲────────────┘
//	fork+exec │  │ exec, fork, signal stops,│ notifications of clock_gettime,
//	          ▼  │ waits, times of files    │ gettimeofday and time
//	       launcher ────exec────▶ command ──fork──▶ descendants
//
// The launcher is the same program as PID 1, between fork and exec. It installs the filter
// that sends notifications, hands the listener to PID 1, waits until it is traced, installs
// the caller's own filter and executes the command. It runs for about two milliseconds and
// needs the five threads of a Go program. Of the file system it needs only /proc/self/exe,
// or the path that its caller names.
//
// Programs usually read the time without a system call, by code that the kernel maps into
// them, the vDSO. No filter sees that. They find the vDSO by the entry AT_SYSINFO_EHDR of
// their auxiliary vector. At each exec the tracer blanks that entry before the new
// program's first instruction. Every libc, and Go, then make the system call.
//
// # What stays the same
//
// Signals, stops, exit codes, sessions, zombies and orphans are those of an untraced tree.
// A program can see these differences: "TracerPid: 1" and the state "t" instead of "T" in
// /proc; ptrace and a listener of its own seccomp filter are refused (EPERM, EBUSY); and
// the calls that signal(7) lists (epoll_wait, semop and others) return EINTR when a signal
// arrives that the program ignores.
//
// # Waiting until a time
//
// A program that waits until a time of day computes it from the clock that it sees. For
// futex (used by pthread_cond_timedwait, sem_timedwait and others) and clock_nanosleep, the
// tracer replaces this time by the moment of the machine's clock that is as far away.
//
// # Times of files
//
// Files get the machine's times on the file system, and so in outputs. Programs see the
// sandbox clock's instead: the calls stat, fstat, lstat, newfstatat and statx stop at their
// end, and the tracer replaces each time between the command's start (less one tick of the
// kernel) and now by what the clock showed at that time. So a new file, a copy of its time
// and an archive of it all have the time that the program sees. With steps, these times are
// the same in every run that is within the same step. Earlier times, which inputs and the
// image have, stay, and so do later ones, which only a program can have set. The change and
// birth times of inputs stay, too; they say when the inputs were staged.
//
// With steps, all files that are made within one step have the same time. make(1) then
// takes them for up to date, and a program that waits until a file is newer waits for the
// next step. If the clock's times overlap with the machine's during the command, and a
// program sets a file's time to what it saw, that time is translated twice.
//
// # What keeps the machine's time
//
//   - Times of files that none of these calls return: on the file system, for 32-bit
//     programs, through io_uring, which most sandboxes refuse, and the times of System V
//     IPC.
//   - Timers set to absolute times (timer_settime, timerfd_settime), time limits of message
//     queues, adjtimex, which most sandboxes refuse, and the boot time in /proc/stat.
//   - Processes to which PID 1 may not write, because their program is executable but not
//     readable, or because they made themselves undumpable.
//   - Children made with CLONE_UNTRACED, and x32 programs. In these children, waits until a
//     time and calls for the times of files fail with ENOSYS.
//   - Waits of 32-bit programs until a time of day. The deadline they compute from their
//     clock is not translated.
//
// # Why it does not weaken the sandbox
//
// PID 1 uses ptrace and process_vm_writev itself, and is undumpable, so the command cannot
// use them on it. The launcher installs the caller's filter for the command; the notifying filter
// only picks calls. PID 1 reads a tracee's registers, its stack at exec, the two numbers of
// a wait and the three or four times of a file. It trusts none of them: the search of the
// stack is bounded, and at an address that it was given it only reads at most 64 bytes or
// writes times, and the kernel checks that the process has that memory. Nothing that a
// process gives reaches another process or PID 1's own memory, and PID 1 uses no descriptor
// or path of a tracee.
//
// PID 1 writes to the process that waits for the answer according to the kernel, after
// asking whether it still waits. A process id cannot come to mean another process between
// that question and the write: it is only given out again after the tracer has collected
// its process, and ids are given out in a circle. Even if it did, the other process would
// belong to the same command. If the caller is gone, the write fails.
//
// # What PID 1 needs
//
// PID 1 needs Linux 5.5 with seccomp filters, and kernel.yama.ptrace_scope 0 or 1. An outer
// filter must allow seccomp, ptrace, wait4, ioctl, socketpair, sendmsg, recvmsg, prctl,
// dup3, close_range (or fcntl), and process_vm_readv with process_vm_writev or else openat,
// pread64 and pwrite64 on /proc. Docker's own profile allows these since version 19.03 on
// Linux 4.8 or later. No capability is needed. If anything is missing, Start returns a
// *SetupError and the command does not run.
//
// # Cost
//
// The benchmarks measured this on two cores of amd64. A command that only starts takes 3 to
// 4 milliseconds more, because of the launcher. Two hundred commands under a shell take 1.2
// to 1.7 times as long. Reading the time takes 7 microseconds instead of 0.1. A fork or
// exec causes two or three stops, and a signal one. Everything else is as fast as without a
// clock.
//
// A call for the times of a file has two stops, whether the file exists or not. They take
// 14 microseconds if program and tracer take turns on one CPU; a walk over a tree that does
// nothing else then takes 9 times as long. They take 50 to 150 microseconds, and the walk
// 25 to 80 times as long, if the other of two idle CPUs of a virtual machine has to be
// woken each time. Compiling small C files takes 1.3 to 1.6 times as long, and 1.1 times
// without these stops. The tracer is not bound to one CPU: that would help on an idle
// machine, but would be ten times as slow if another program keeps that CPU busy.
package faketime
