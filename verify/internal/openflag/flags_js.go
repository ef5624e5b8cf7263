package openflag

// The flags, which mean nothing in a browser.
const (
	NonBlocking = 0
	NoTerminal  = 0
)
