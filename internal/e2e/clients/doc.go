// Package clients sends a farm the requests of reclient, Buck2 and Pants, and reads the
// answers as they do (docs/reference/CLIENTS.md). It has no code of its own, and nothing imports it. Its tests have the
// tag itest.
package clients
