package api

import (
	lru "github.com/hashicorp/golang-lru/v2"

	"gavel/raftfsm/wire"
)

// maxGoodTokens bounds the tokens that are remembered, with some 250 bytes each.
const maxGoodTokens = 1 << 14

// goodTokens are the tokens whose signatures this process has verified. A client sends the same token
// with each call for minutes. Expiry and audience are checked at each call all the same. The key is the
// hash of all fields, followed by the signature.
var goodTokens, _ = lru.New[string, struct{}](maxGoodTokens) // fails only without a size

// verifySignature checks a token's signature, unless it was found good before.
func (t *Token) verifySignature() error {
	signed := t.signingBytes()
	name := string(signed) + string(t.Signature)
	if _, good := goodTokens.Get(name); good {
		return nil
	}
	if err := wire.VerifySignature(t.Key, signed, t.Signature); err != nil {
		return err
	}
	goodTokens.Add(name, struct{}{})
	return nil
}
