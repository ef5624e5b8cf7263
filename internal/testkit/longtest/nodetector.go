//go:build !race

package longtest

// detector is true if the race detector is on.
const detector = false
