package cli

import (
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// CheckName returns a usage error unless name is a valid name in a farm. thing describes the named object in the
// message, such as "a token".
//
// Checking on the client tells the user early, and keeps names that are too long away from the command encoder.
func CheckName(thing, name string) error {
	if !raftfsm.ValidName(name) {
		return Usage(`%s cannot be called %.80q: want a name of 1 to 64 letters, digits, ".", "_" and "-" that does not start with "." or "-"`, thing, name)
	}
	return nil
}

// CheckMachine returns a usage error if a machine's name is too long for a farm command. Unlike other names, it may
// contain any characters.
func CheckMachine(name string) error {
	if len(name) > build.MaxNameBytes {
		return Usage("the machine name %.40q… is %d bytes long: want at most %d", name, len(name), build.MaxNameBytes)
	}
	return nil
}
