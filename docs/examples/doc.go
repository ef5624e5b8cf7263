// Package examples runs the examples of the Go client on a farm. It has no code of its own, and nothing imports it.
package examples
