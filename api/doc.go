// Package api is the client of a gavel cluster. It defines the tokens that identify callers. Its Client signs
// commands, fails over between coordinators, and repeats a request under the same id until the outcome is known.
// The package makes no decisions, holds no keys (a Signer does), and keeps no farm state except the last Info. The
// client may safely repeat every call: the farm applies a command once for each sender and request id, and all
// other calls only read data or store content under the content's digest.
package api
