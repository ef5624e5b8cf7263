//go:build gavel_init

package container

import _ "embed"

// embeddedInit is the binary of sandbox/container/init, which `make build` builds first and embeds here.
//
//go:embed embed/init.bin
var embeddedInit []byte
