// Package placeoutputs writes the results of builds into a directory that has other files, such as a project.
//
// A result replaces a file only if the file has the bytes that the build got, or still has those that gavel wrote. Any
// other file stays, or a copy of it is saved first. A file that has changed since the command began always stays.
//
// The package never writes outside that directory, never removes a file that it did not write, and gives no other user
// more access to a file. Each file appears whole or not at all. If the disk has no room for a result, no file is
// replaced.
package placeoutputs
