// Package repocheck tests the repository itself: what the releases promised, the layers of
// docs/design/ARCHITECTURE.md, the form of files, and the generated docs.
// Each part tests its own behaviour.
package repocheck
