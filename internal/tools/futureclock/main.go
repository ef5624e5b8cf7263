//go:build linux

// Futureclock runs a command and its descendants with a clock that is 400 days ahead. The journeys use it for a reader who
// checks a release long after it was made. Linux has no namespace for the time of day.
package main

import (
	"log"
	"os"
	"os/exec"
	"time"

	"golang.org/x/sys/unix"

	"gavel/sandbox/faketime"
)

func main() {
	if faketime.IsRole() {
		faketime.Main()
	}
	if len(os.Args) < 2 {
		log.Fatal("usage: futureclock COMMAND…")
	}
	program, err := exec.LookPath(os.Args[1])
	if err == nil {
		err = unix.Prctl(unix.PR_SET_CHILD_SUBREAPER, 1, 0, 0, 0)
	}
	if err != nil {
		log.Fatal(err)
	}
	setting := faketime.Setting{StartSeconds: time.Now().AddDate(0, 0, 400).Unix()}
	tree, err := faketime.Start(setting, faketime.Command{Program: program, Argv: os.Args[1:], Env: os.Environ(), Files: [3]uintptr{0, 1, 2}})
	if err != nil {
		log.Fatal(err)
	}
	status, err := tree.Wait()
	if err != nil || !status.Exited() {
		log.Fatalf("%s ended with %v: %v", program, status.Signal(), err)
	}
	os.Exit(status.ExitStatus())
}
