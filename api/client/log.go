package client

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"

	"gavel/api/refusal"
	"gavel/api/seal"
	"gavel/internal/tokens/logkey"
)

// LogPart is a decrypted piece of a log.
type LogPart struct {
	Text  []byte
	First bool // the first part from this builder
	Anew  bool // the parts before came from another builder, which gave up
}

// OpenLog decrypts a build's log with the first of the user's keys that fits.
func (f *Farm) OpenLog(ctx context.Context, id [32]byte, followIt bool) iter.Seq2[LogPart, error] {
	return func(yield func(LogPart, error) bool) {
		keys, err := f.logKeys()
		if err != nil {
			yield(LogPart{}, err)
			return
		}
		var assignment []byte
		for chunk, err := range f.ReadLog(ctx, id, followIt) {
			if err != nil {
				yield(LogPart{}, refusal.Plain(err))
				return
			}
			if len(chunk.Lease) != 32 {
				yield(LogPart{}, fmt.Errorf("reading the log: a chunk names a lease of %d bytes", len(chunk.Lease)))
				return
			}
			part := LogPart{First: chunk.Offset == 0, Anew: assignment != nil && !bytes.Equal(assignment, chunk.Lease)}
			if assignment == nil { // the first chunk
				for i := range keys {
					if keys[i], err = logkey.Of(keys[i], chunk.Order); err != nil {
						yield(LogPart{}, err)
						return
					}
				}
			}
			assignment = chunk.Lease
			var opened error
			for i, k := range keys {
				if part.Text, opened = seal.OpenLog(k, id, [32]byte(chunk.Lease), chunk.Offset, chunk.Data); opened == nil {
					keys = keys[i : i+1] // the other keys do not fit this log
					break
				}
			}
			if opened != nil {
				yield(LogPart{}, fmt.Errorf("reading the log: %w. Was the build submitted with another --key?", opened))
				return
			}
			if !yield(part, nil) {
				return
			}
		}
	}
}

// logKeys returns the keys that decrypt this account's logs: its own, and that of the farm's
// requester. Earlier releases encrypted the logs of all accounts in this directory to the
// requester's key.
func (f *Farm) logKeys() (found []*seal.PrivateKey, err error) {
	if f.lineLogKey != nil {
		return []*seal.PrivateKey{f.lineLogKey}, nil
	}
	for _, path := range []string{f.logKey, f.File.Requester.LogKey} {
		if path == "" { // a farm that was named by its address
			continue
		}
		k, kerr := seal.ReadKey(path)
		switch {
		case kerr == nil:
			found = append(found, k)
		case err == nil || errors.Is(err, fs.ErrNotExist):
			err = kerr
		}
		if f.logKey == f.File.Requester.LogKey {
			break
		}
	}
	if len(found) > 0 {
		return found, nil
	}
	return nil, refusal.Because(fmt.Errorf("there is no key to decrypt the log: %w. Give the --key with which the build was submitted", err))
}
