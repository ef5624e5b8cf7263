package display

import "gavel/raftfsm/build"

// This file describes which part of a sick worker has failed, including for workers that cannot report it.
// Coordinators, commands and pages use the same words. It never decides who gets work.

// UnknownSickPart is reported as the failed part of a worker that is connected but offers no platform. Offering none is the
// only way to signal sickness for a worker of an earlier release, or under rules without build.RuleHealth.
const UnknownSickPart = "unknown"

// SickParts returns the possible values of the field Worker.Sick. They are the names of the parts of a worker that can
// fail, such as its disk, and the constant Unknown.
func SickParts() []string {
	return []string{build.SickDisk.String(), build.SickEngine.String(), build.SickSandbox.String(), UnknownSickPart}
}

// Sickness returns a clause that tells which part of a worker has failed, such as "its disk is full or has failed". The
// clause is meant to follow "NAME is sick: ".
func Sickness(part string) string {
	switch part {
	case UnknownSickPart:
		return "it offers no platform, as when its disk, engine or sandbox has failed"
	case build.SickDisk.String():
		return "its disk is full or has failed"
	}
	return "its " + part + " has failed"
}
