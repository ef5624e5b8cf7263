package api

// Protocol is the version of the protocol that this release speaks: that of
// docs/reference/PROTOCOL.md, of the gRPC package gavel.v1 and of the tags under which things are
// hashed. Releases with the same number understand each other; which rules of the market
// they know is another number, build.NewestRules.
const Protocol = 1
