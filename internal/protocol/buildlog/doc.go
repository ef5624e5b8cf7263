// Package buildlog defines the logs and reports of a build: their names, their keys, and the marks at their ends. It
// sends nothing.
package buildlog
