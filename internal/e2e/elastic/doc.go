// Package elastic tests farms whose workers come and go as processes. It has no code but tests, which need the tag
// itest. Each test has a farm of its own, and leaves no process behind.
package elastic
