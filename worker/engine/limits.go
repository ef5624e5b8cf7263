package engine

import "time"

// toolTimeout is the timeout for asking one of the machine's tools for its version.
const toolTimeout = 10 * time.Second
