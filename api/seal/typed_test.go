package seal

import (
	"bytes"
	"testing"

	"gavel/internal/testkit/userinputtest"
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
	userinputtest.Hold(t, append(userinputtest.Ways(string(text)),
		userinputtest.Way{Name: "in capitals", Raw: bytes.ToUpper(text), Cause: "the file is damaged"},
		userinputtest.Way{Name: "cut off", Raw: text[:60], Cause: "cut off"},
	), func(raw []byte) (public [32]byte, err error) {
		k, err := ParsePEM(raw)
		if err != nil {
			return public, err
		}
		return k.Public(), nil
	})
}
