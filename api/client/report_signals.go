package client

import "fmt"

// linuxSignals maps Linux's signal numbers to names. Builds run on Linux, and
// this machine may number signals differently.
var linuxSignals = map[uint32]struct{ name, means string }{
	1: {"SIGHUP", "hangup"}, 2: {"SIGINT", "interrupt"}, 3: {"SIGQUIT", "quit"},
	4: {"SIGILL", "illegal instruction"}, 5: {"SIGTRAP", "trace/breakpoint trap"}, 6: {"SIGABRT", "aborted"},
	7: {"SIGBUS", "bus error"}, 8: {"SIGFPE", "floating point exception"}, 9: {"SIGKILL", "killed"},
	10: {"SIGUSR1", "user defined signal 1"}, 11: {"SIGSEGV", "segmentation fault"}, 12: {"SIGUSR2", "user defined signal 2"},
	13: {"SIGPIPE", "broken pipe"}, 14: {"SIGALRM", "alarm clock"}, 15: {"SIGTERM", "terminated"},
	16: {"SIGSTKFLT", "stack fault"}, 17: {"SIGCHLD", "child exited"}, 18: {"SIGCONT", "continued"},
	19: {"SIGSTOP", "stopped (signal)"}, 20: {"SIGTSTP", "stopped"}, 21: {"SIGTTIN", "stopped (tty input)"},
	22: {"SIGTTOU", "stopped (tty output)"}, 23: {"SIGURG", "urgent I/O condition"}, 24: {"SIGXCPU", "CPU time limit exceeded"},
	25: {"SIGXFSZ", "file size limit exceeded"}, 26: {"SIGVTALRM", "virtual timer expired"}, 27: {"SIGPROF", "profiling timer expired"},
	28: {"SIGWINCH", "window changed"}, 29: {"SIGIO", "I/O possible"}, 30: {"SIGPWR", "power failure"},
	31: {"SIGSYS", "bad system call"},
}

// signalName returns a signal's name, such as SIGSEGV, or "" if there is no such signal.
func signalName(number uint32) string { return linuxSignals[number].name }

func signalText(number uint32) string {
	s, ok := linuxSignals[number]
	if !ok {
		return "a signal"
	}
	return fmt.Sprintf("signal %d, %s (%s)", number, s.name, s.means)
}
