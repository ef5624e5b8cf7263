package seal

import (
	"bytes"
	"testing"

	"gavel/internal/testkit/typedtest"
)

// A key is the same key however its file was saved.
func TestKeyAsPeopleSaveIt(t *testing.T) {
	k, err := GenerateKey()
	if err != nil {
		t.Fatal(err)
	}
	text, err := k.MarshalPEM()
	if err != nil {
		t.Fatal(err)
	}
	typedtest.Hold(t, append(typedtest.Ways(string(text)),
		typedtest.Way{Name: "in capitals", Raw: bytes.ToUpper(text), Cause: "the file is damaged"},
		typedtest.Way{Name: "cut off", Raw: text[:60], Cause: "cut off"},
	), func(raw []byte) (public [32]byte, err error) {
		k, err := ParsePEM(raw)
		if err != nil {
			return public, err
		}
		return k.Public(), nil
	})
}
