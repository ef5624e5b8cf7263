// Package page builds the HTML page that checks a proof, a build, a bundle or a whole log in the reader's browser. The
// page is a single file that contains its style, its scripts, and verify/cmd/checker as WebAssembly. It contains no
// data of any farm. So all programs of one release produce the same bytes, and a reader can compare the page with the
// release's digest.
package page
