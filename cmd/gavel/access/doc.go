// Package access has the commands by which a user says which farm to use and with which key: login,
// logout and keys export. Package gavel/api/client/access does the work. It never prints a key but
// the one that keys export was asked for.
//
// The files:
//
//	login.go        gavel login and gavel logout
//	login_web.go    the link with which a browser logs in
//	keys_export.go  gavel keys export
package access
