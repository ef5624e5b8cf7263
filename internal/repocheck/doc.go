// Package repocheck tests the repository's own rules: who may import whom, what pure rooms may
// not contain, how long a file may grow, and what the releases promised. It never looks
// at behaviour, which each room tests for itself. A rule that changes in
// docs/design/ARCHITECTURE.md changes in rules_test.go, and nowhere else.
package repocheck
