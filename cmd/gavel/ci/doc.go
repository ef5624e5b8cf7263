// Package ci has the commands that let GitHub and GitLab jobs use a farm without a stored secret. The admin manages the
// rules for which jobs may log in, and a job logs in and out. It never prints a token or a key. A failed login leaves
// no file.
//
// The files:
//
//	rules.go  gavel ci add, list and remove: which CI jobs may log in
//	login.go  gavel ci login and logout
package ci
