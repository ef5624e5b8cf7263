package engine

import "time"

// toolPatience is the timeout for asking one of the machine's tools for its version.
const toolPatience = 10 * time.Second
