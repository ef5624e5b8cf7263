// Package reapi tests whole farms through the Remote Execution API. It has no code of its own, and nothing imports it.
//
//	bazel_*        Debian's Bazel builds on farms, unchanged
//	clients_*      the requests of reclient, Buck2 and Pants (docs/reference/CLIENTS.md), and Bazel with Bzlmod
//	conformance_*  one case for each MUST and SHOULD of remote_execution.proto that concerns a server
//	batched_*      short actions that share a build, also with a forger among the workers
package reapi
