// Package clients sends a farm the requests of reclient, Buck2 and Pants, and reads the
// answers as they do (docs/reference/CLIENTS.md). It also runs gavel bazel with the Bazel and the rule sets of Debian
// sid. It has no code of its own, and nothing imports it. Its tests have the tag itest, apart from those that
// need sid. These have the tag sid, so that make itest leaves them out, and make bzlmod runs them.
package clients
