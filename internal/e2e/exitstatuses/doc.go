// Package exitstatuses crosses gavel submit, wait, run, release and download with each way in which a build can end. It
// crosses the checks that ask a farm with the ways in which its evidence can fall short. It has no code of its own, and
// nothing imports it. Its tests have the tag itest, as they start a farm.
package exitstatuses
