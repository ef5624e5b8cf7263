// Package fsmtest drives the real state machine in a test, in place of Raft. It makes keys and a genesis, signs
// commands, and applies them as log entries. It opens no file or socket, and farm time advances only by a tick.
package fsmtest
