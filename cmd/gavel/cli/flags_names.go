package cli

import (
	"gavel/raftfsm"
	"gavel/raftfsm/build"
)

// CheckName refuses a name that nothing in a farm can have. People learn it early, and the
// encoder never gets a name that does not fit into a command.
func CheckName(thing, name string) error {
	if !raftfsm.ValidName(name) {
		return Usage(`%s cannot be called %.80q: want a name of 1 to 64 letters, digits, ".", "_" and "-" that does not start with "." or "-"`, thing, name)
	}
	return nil
}

// CheckMachine refuses a machine's name that does not fit into a command. Unlike other names,
// it may have any characters.
func CheckMachine(name string) error {
	if len(name) > build.MaxNameBytes {
		return Usage("the machine name %.40q… is %d bytes long: want at most %d", name, len(name), build.MaxNameBytes)
	}
	return nil
}
