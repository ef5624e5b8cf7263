// Package page makes the page that checks a proof, a build, a bundle or a whole log in the
// reader's browser. The page is one file that holds its style, its scripts and verify/cmd/checker as
// WebAssembly. It contains nothing of a farm, so all programs of one release make the same bytes,
// and a reader can compare them with the release's digest.
package page
