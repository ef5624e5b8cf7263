package npm

import (
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"strings"

	"gavel/internal/deps/fetch"
)

// kinds lists the hash algorithms that npm accepts, strongest first.
var kinds = []fetch.Kind{fetch.SHA512, fetch.SHA384, fetch.SHA256, fetch.SHA1}

// integrityOf formats a hash as npm's integrity field does, in base64. Other tools write a SHA-256 in hex.
func integrityOf(s fetch.Sum) string {
	raw, _ := hex.DecodeString(s.Hex) // a Sum is checked when it is made
	return string(s.Kind) + "-" + base64.StdEncoding.EncodeToString(raw)
}

// parseIntegrity returns the strongest hash of a list such as "sha1-… sha512-…". If there are
// several of that kind it returns the first, because that decides where npm looks for the file.
func parseIntegrity(text string) (fetch.Sum, error) {
	words := strings.Fields(text)
	if len(words) == 0 {
		return fetch.Sum{}, errors.New("the value is empty")
	}
	for _, kind := range kinds {
		for _, word := range words {
			hash, ok := strings.CutPrefix(word, string(kind)+"-")
			if !ok {
				continue
			}
			hash, _, _ = strings.Cut(hash, "?") // options, which mean nothing yet
			sum, err := fetch.ParseBase64(kind, hash)
			if err == nil && integrityOf(sum) != string(kind)+"-"+hash {
				err = fmt.Errorf("%.100q was changed by hand: npm compares hashes as text, and writes this hash as %s", word, integrityOf(sum))
			}
			return sum, err
		}
	}
	return fetch.Sum{}, fmt.Errorf("%.100q has no secure hash: want sha512", text)
}
