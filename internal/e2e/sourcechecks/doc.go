// Package sourcechecks tests that gavel verify --source derives the actions that gavel run and gavel release submit. It has
// no code of its own, and nothing imports it. Its tests have the tag itest, because they need a farm.
package sourcechecks
