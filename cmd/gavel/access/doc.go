// Package access has the commands with which a user selects a farm and a key: login, logout and keys export. Package
// gavel/api/client/access implements them. No command prints a key, except the one that keys export was asked for.
//
// The files:
//
//	login.go        gavel login and gavel logout
//	login_web.go    the link with which a browser logs in
//	keys_export.go  gavel keys export
package access
