// Command init is package pid1 built as a small static program. It is mounted read-only into every container, and runs
// only the command that the worker sends it. It is built without cgo, because images may have no C library.
package main

import "gavel/sandbox/container/pid1"

func main() { pid1.Main() }
