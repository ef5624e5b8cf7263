// Package golang reads go.sum, so that the go command finds its modules in a build without a network. It arranges the
// modules as a file-based module proxy. It downloads them as the go command would: from GOPROXY, and using GOPRIVATE,
// .netrc and the user's module cache. It never runs code of the project, and downloads with the go command only those
// modules that no proxy has.
package golang
