// Package proc reads /proc: it finds the processes of a command, and measures their memory.
package proc
