package hostos

// These flags for os.OpenFile are zero, because they have no meaning in a browser.
const (
	NonBlocking = 0
	NoTerminal  = 0
)
