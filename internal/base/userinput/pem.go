package userinput

import (
	"bytes"
	"encoding/asn1"
	"encoding/pem"
	"errors"
	"fmt"
	"strings"
)

// PEM finds the first PEM block in a key file. It tolerates any line endings, a byte-order mark, UTF-16, indentation,
// and lower-case letters in the BEGIN and END lines.
func PEM(content []byte) (*pem.Block, error) {
	text, err := Text(content)
	if err != nil {
		return nil, err
	}
	lines := bytes.Split(text, []byte("\n"))
	for i := range lines {
		lines[i] = bytes.TrimLeft(lines[i], " \t\u00a0")
		if bytes.HasPrefix(lines[i], []byte("-----")) {
			lines[i] = bytes.ToUpper(lines[i])
		}
	}
	text = bytes.Join(lines, []byte("\n"))
	defer clear(text) // it may hold a secret
	block, _ := pem.Decode(text)
	switch {
	case block != nil:
		return block, nil
	case len(bytes.TrimSpace(text)) == 0:
		return nil, errors.New("it is empty")
	case bytes.HasPrefix(text, []byte("ssh-")), bytes.HasPrefix(text, []byte("ecdsa-sha2-")):
		return nil, errors.New("it is an OpenSSH key, and that format is not supported")
	case bytes.Contains(text, []byte("-----BEGIN ")):
		return nil, errors.New("its PEM block is damaged, or cut off before the line that begins with -----END")
	case bytes.Contains(bytes.ToUpper(text), []byte("BEGIN ")):
		return nil, errors.New("the BEGIN line does not start and end with five plain hyphens: an editor has replaced or removed them")
	}
	return nil, errors.New("it holds no PEM block")
}

// DamagedPEM returns an error that explains the damage if a key's PEM block is corrupt, and err otherwise. err is the
// error from parsing the block. Pass nil to check a block before parsing it. DamagedPEM then detects only that all its
// letters were converted to upper or lower case.
func DamagedPEM(block *pem.Block, err error) error {
	text := pem.EncodeToMemory(&pem.Block{Type: "X", Bytes: block.Bytes})
	defer clear(text)
	lines := bytes.Split(text, []byte("\n"))
	body := bytes.Join(lines[1:max(len(lines)-2, 1)], nil)
	if unpadded := bytes.TrimRight(body, "="); len(unpadded) < len(body) {
		body = unpadded[:len(unpadded)-1] // its last character was written anew: not all of its bits are content
	}
	const changed = "the file is damaged: an editor or a mail program has changed all letters of the key to %s, and this cannot be undone"
	switch {
	case bytes.Equal(body, bytes.ToUpper(body)):
		return fmt.Errorf(changed, "upper case")
	case bytes.Equal(body, bytes.ToLower(body)):
		return fmt.Errorf(changed, "lower case")
	}
	if err == nil {
		return nil
	}
	rest, asnErr := asn1.Unmarshal(block.Bytes, &asn1.RawValue{})
	if asnErr != nil || len(rest) > 0 || strings.Contains(err.Error(), "asn1: ") || strings.Contains(err.Error(), "elliptic curve point") {
		return errors.New("the file is damaged: characters between the BEGIN and END lines have changed or are missing")
	}
	return err
}
