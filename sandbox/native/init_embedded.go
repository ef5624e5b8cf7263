//go:build gavel_init

package native

import _ "embed"

// builtInit is the program sandbox/native/init, which the Makefile builds before this package.
//
//go:embed embed/init.bin
var builtInit []byte

func init() { initBinary = builtInit }
