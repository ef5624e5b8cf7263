// Package bestresponse tests that a seller does best to state her true rate. It plays the real state machine, with the
// workers' real prices and the client's real terms, and has only tests. See "Best responses" in docs/CONTRIBUTING.md.
package bestresponse
