// Package sickness names the part that has failed on a sick worker, also where the worker cannot say it. Coordinators,
// commands and pages use the same words. It never decides who gets work.
package sickness

import "gavel/raftfsm/build"

// Unknown is the failed part of a worker that is present and offers no platform. A worker of an earlier release, and
// any worker under rules without build.RuleHealth, has no other way to say that it is sick.
const Unknown = "unknown"

// Parts returns all values of a sick worker's Worker.Sick.
func Parts() []string {
	return []string{build.SickDisk.String(), build.SickEngine.String(), build.SickSandbox.String(), Unknown}
}

// Says completes the sentence "NAME is sick: ".
func Says(part string) string {
	switch part {
	case Unknown:
		return "it offers no platform, as when its disk, engine or sandbox has failed"
	case build.SickDisk.String():
		return "its disk is full or has failed"
	}
	return "its " + part + " has failed"
}
