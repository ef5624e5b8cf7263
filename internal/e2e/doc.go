// Package e2e tests builds on whole farms: honest and dishonest ones, their markets, and the farms of earlier releases.
// It has no code of its own, and nothing imports it. Each test program links all of gavel, so subjects share one:
//
//	statuses_*      each command's exit status, for each way in which a build can end or its evidence can fall short
//	sourcechecks_*  gavel verify --source derives the actions that gavel run and gavel release submit
//	privacy_*       no canary leaves a private place, to a worker, another account, another local user or the public
//	packages_*      builds with dependencies, by the package managers themselves
package e2e
