// Package logins resolves the farm and the key that a user has named: by a flag, by an environment variable, or through
// the login that gavel login saved. It also reads and writes key lines. A key line is a single line of text, printed by
// gavel keys export, that contains a private key and its farm's id. The package never connects to a farm, and never
// puts a key into an error message.
package logins
