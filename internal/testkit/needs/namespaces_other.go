//go:build !linux

package needs

import "errors"

func namespaces() error { return errors.New("only Linux has them") }
