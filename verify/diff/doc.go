// Package diff explains how two files or file trees that should be equal differ. It locates each difference down to the
// archive member and the bytes, and names the cause if it can find one.
//
// A difference is reported if and only if bytes, types, modes or link targets differ. A cause is named only with
// evidence, and is otherwise "unknown". A difference is said to follow from a cause only after both sides were read to
// the last byte.
//
// The package never judges which side is right, never runs what it reads, and never follows a link out of a tree. It
// starts the program diffoscope only on request. limits.go bounds how much a hostile archive can make it read, store or
// print. Every name is quoted before it is shown on a terminal or in a browser.
package diff
