// Package detect detects how a directory is built: with which command, with which programs, and which files are the
// result. It only reads the project's build files, and never runs any of the project's code. A command that it returns
// needs no downloads except the packages in the lock files, and writes every output that is returned with it.
package detect
