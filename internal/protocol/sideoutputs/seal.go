package sideoutputs

import (
	"errors"
	"fmt"

	"gavel/api/seal"
	"gavel/cas"
)

// ErrGarbled means that a stream's content does not match the digest that its uploader stated. Coordinators cannot
// detect this if the stream is encrypted.
var ErrGarbled = errors.New("a stream's content does not match its digest in the side outputs")

// Open returns the plain text of a stream, such as stdout. The argument `stored` is the content of the blob that the
// method Stored names. Open decrypts it if necessary, and checks the text's digest.
func (s Stream) Open(key *seal.PrivateKey, stored []byte) (plain []byte, err error) {
	plain = stored
	if s.Sealed.Size > 0 {
		if plain, err = seal.OpenStream(key, s.Plain.Sum, stored); err != nil {
			return nil, fmt.Errorf("%w: %w", ErrGarbled, err)
		}
	}
	if cas.Of(plain) != s.Plain.Digest() {
		return nil, ErrGarbled
	}
	return plain, nil
}
