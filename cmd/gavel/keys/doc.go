// Package keys has gavel keys, which makes, shows, revokes and replaces keys, and makes tokens for Bazel. Only keys
// export prints a private key.
//
// The files:
//
//	keys.go           gavel keys new and show
//	export.go         gavel keys export
//	token.go          gavel keys token
//	rotate.go         gavel keys rotate, revoke and history
//	vouch.go          gavel keys vouch
//	vouch_signers.go  the coordinators that sign for it
//	oldkey.go         the advice to keep a replaced key
package keys
