package annex

import (
	"errors"

	"gavel/api/seal"
	"gavel/cas"
)

// Open returns the bytes of a stream, given the blob that Stored names.
func (s Stream) Open(key *seal.PrivateKey, stored []byte) (plain []byte, err error) {
	if plain = stored; s.Sealed.Size > 0 {
		if plain, err = seal.OpenStream(key, s.Plain.Sum, stored); err != nil {
			return nil, err
		}
	}
	if cas.Of(plain) != s.Plain.Digest() {
		return nil, errors.New("a stream has other bytes than its annex says")
	}
	return plain, nil
}
