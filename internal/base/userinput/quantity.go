package userinput

import (
	"errors"
	"math/big"
	"strings"
)

// This file reads sizes as people write them, in flags and in platform properties. It never uses floating-point
// numbers, so every machine reads the same size. It keeps nothing.

// maxText bounds a size's text, which may come from a client.
const maxText = 64

var byteUnits = map[string]int64{
	"b": 1, "kb": 1e3, "mb": 1e6, "gb": 1e9, "tb": 1e12,
	"k": 1 << 10, "kib": 1 << 10, "m": 1 << 20, "mib": 1 << 20,
	"g": 1 << 30, "gib": 1 << 30, "t": 1 << 40, "tib": 1 << 40,
}

var errBytes = errors.New("want a number of bytes, such as 512MiB or 4GiB")

// Bytes parses a positive size, such as "512MiB", "4G" or "1.5GB". Units with an i, or of one letter, are powers of
// 1024. A number without a unit is multiplied by bare.
func Bytes(text string, bare int64) (int64, error) {
	at := strings.LastIndexAny(text, "0123456789.") + 1
	unit, ok := bare, true
	if name := strings.TrimSpace(text[at:]); name != "" {
		unit, ok = byteUnits[strings.ToLower(name)]
	}
	if !ok || len(text) > maxText || strings.Trim(text[:at], "0123456789.") != "" {
		return 0, errBytes
	}
	value, ok := new(big.Rat).SetString(text[:at])
	if !ok {
		return 0, errBytes
	}
	value.Mul(value, new(big.Rat).SetInt64(unit))
	n := new(big.Int).Quo(value.Num(), value.Denom())
	if n.Sign() <= 0 || !n.IsInt64() {
		return 0, errBytes
	}
	return n.Int64(), nil
}
