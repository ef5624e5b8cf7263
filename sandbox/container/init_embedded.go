//go:build gavel_init

package container

import _ "embed"

// builtInit is the program sandbox/container/init, which the Makefile builds before this package.
//
//go:embed embed/init.bin
var builtInit []byte

func init() { embeddedInit = builtInit }
