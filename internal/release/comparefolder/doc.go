// Package comparefolder compares a folder with the release that its proof describes. It is the only such comparison:
// gavel verify and the page Check both call Compare, and differ only in their evidence. With a clone, the layout of the
// folder follows from the commit. Without one, Infer derives it from SHA256SUMS and the signed results.
//
// The package reads files only through the interface Files, so it runs in a browser too. It does not check the proof,
// which is the task of check.OfRelease.
package comparefolder
