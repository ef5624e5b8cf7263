// Package ci has the commands with which jobs of GitHub and GitLab use a farm without a secret: the
// admin's rules, and a job's login. It never prints a token or a key. A login that fails leaves no file.
//
// The files:
//
//	rules.go  gavel ci add, list and remove: which CI jobs may log in
//	login.go  gavel ci login and logout
package ci
