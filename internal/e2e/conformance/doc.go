// Package conformance holds a farm against the Remote Execution API, with one case for each MUST and SHOULD of
// remote_execution.proto that concerns a server. It has no code of its own, and nothing imports it. Its tests have the
// tag itest, as they start a whole farm.
package conformance
