// Package sandboxescape tries to break out of a sandbox, to use more than a build may, and to find
// in one command what an earlier one left, and reports which attempts succeeded. It has a
// catalog of attempts (each with what it tries and how success would show), a program that
// makes them from inside (package inside), and the judging of effects that only show
// outside: in processes, inputs, outputs and logs. It knows no runner, and an attempt does
// no harm if it succeeds. An attempt only counts as denied if it was really made. To prove
// that, the package's tests also make every attempt where nothing denies it, or list the
// reason why not.
package sandboxescape
