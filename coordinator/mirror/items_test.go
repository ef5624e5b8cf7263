package mirror

import (
	"bytes"
	"errors"
	"io"
	"strings"
	"testing"

	"gavel/cas"
	"gavel/cas/blake3names"
	"gavel/cas/visibility"
	"gavel/internal/testkit/kvtest"
)

// A grant or a name that a peer sends is refused and leaves nothing, or is listed once and can be read.
func FuzzItems(f *testing.F) {
	d := cas.Of([]byte("blob"))
	f.Add(grantKey([32]byte{1})(d), []byte(nil))
	f.Add(blake3names.Of([]byte("blob")).String(), []byte(d.Hash))
	f.Add(d.String(), []byte(strings.Repeat("../", 21)+"x"))
	f.Add("../"+d.String(), []byte(nil))
	f.Fuzz(func(t *testing.T, key string, sent []byte) {
		accounts := visibility.NewAccounts(kvtest.Open(t))
		for _, l := range []Local{localGrants{accounts}, localNames{blake3names.New(kvtest.Open(t), t.TempDir())}} {
			refused := l.Put(t.Context(), []Item{{Key: key, Content: bytes.NewReader(sent)}})
			listed := 0
			err := l.List(t.Context(), func(s Stamp) error {
				listed++
				r, _, err := l.Open(t.Context(), s.Key, 0)
				if err == nil {
					_, err = io.Copy(io.Discard, r)
				}
				return err
			})
			if empty := strings.HasSuffix(key, "/0"); err != nil || refused != nil && listed > 0 || refused == nil && listed != 1 && !empty {
				t.Errorf("%T lists %d items after %q: %v", l, listed, key, errors.Join(refused, err))
			}
		}
	})
}
