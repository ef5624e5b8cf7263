package api

import (
	"gavel/internal/base/caches"
	"gavel/raftfsm/wire"
)

// maxGoodTokens limits the cache of verified tokens. Each takes about 250 bytes.
const maxGoodTokens = 1 << 14

// goodTokens caches the tokens whose signatures this process has verified. The cache saves work because a client
// sends the same token with each call for minutes. Expiry and audience are still checked at each call. The cache
// key is the hash of the token's fields, followed by the signature.
var goodTokens = caches.NewLRU[string, struct{}](maxGoodTokens)

// verifySignature checks a token's signature, unless the token is in goodTokens.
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
