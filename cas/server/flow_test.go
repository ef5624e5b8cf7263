package server

import "gavel/cas/flow"

// The tests run with the buffers that the program has, which are used again.
func init() { flow.Install() }
