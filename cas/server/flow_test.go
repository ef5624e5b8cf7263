package server

import "gavel/cas/grpctuning"

// The tests run with the buffers that the program has, which are used again.
func init() { grpctuning.Install() }
