//go:build !race

package part

// detector is true if the race detector is on.
const detector = false
