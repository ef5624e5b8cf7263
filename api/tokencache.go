package api

import (
	"sync"

	"gavel/raftfsm/wire"
)

// maxGoodTokens bounds the tokens that are remembered, with some 150 bytes each.
const maxGoodTokens = 1 << 14

// goodTokens are the tokens whose signatures this process has verified. A client sends the same token
// with each call for minutes. Expiry and audience are checked at each call all the same.
var goodTokens = tokenCache{seen: map[string]struct{}{}}

type tokenCache struct {
	mu   sync.RWMutex
	seen map[string]struct{} // by the hash of all fields, followed by the signature; guarded by mu
}

// verify checks a token's signature, unless it was found good before.
func (c *tokenCache) verify(t *Token) error {
	signed := t.signingBytes()
	name := string(signed) + string(t.Signature)
	c.mu.RLock()
	_, good := c.seen[name]
	c.mu.RUnlock()
	if good {
		return nil
	}
	if err := wire.VerifySignature(t.Key, signed, t.Signature); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(c.seen) >= maxGoodTokens {
		clear(c.seen)
	}
	c.seen[name] = struct{}{}
	return nil
}
