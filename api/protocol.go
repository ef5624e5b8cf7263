package api

// Protocol is the version of the protocol that this release speaks. It covers
// docs/spec/PROTOCOL.md, the gRPC package gavel.v1 and the hash tags. Releases with the same
// number understand each other. The market rules have their own number, build.NewestRules.
const Protocol = 1
