// Package repocheck tests the repository itself: what the releases promised, the floors of
// docs/design/ARCHITECTURE.md, the form of files, and the generated docs.
// Each room tests its own behaviour.
package repocheck
