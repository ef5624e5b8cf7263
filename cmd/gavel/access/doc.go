// Package access has the commands with which a user selects a farm and a key: login, logout, keys export and ci.
// Package gavel/internal/logins implements them. No command prints a key, except the one that keys export was asked for.
//
// The files:
//
//	login.go        gavel login and gavel logout
//	login_web.go    the link with which a browser logs in
//	keys_export.go  gavel keys export
//	ci_rules.go     gavel ci add, list and remove: which CI jobs may log in
//	ci_login.go     gavel ci login and logout
package access
