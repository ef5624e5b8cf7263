// Package login has the commands with which a user or a CI job selects a farm and a key: gavel login, logout and ci.
// Package internal/logins implements them. No command prints a key.
//
// The files:
//
//	login.go       gavel login and gavel logout
//	login_open.go  gavel login --open: the key and the account of a new user
//	login_web.go   the link with which a browser logs in
//	ci_rules.go    gavel ci add, list and remove: which CI jobs may log in
//	ci_login.go    gavel ci login and logout
package login
