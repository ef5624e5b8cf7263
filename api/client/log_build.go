package client

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"iter"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/api/refusal"
	"gavel/api/seal"
	"gavel/internal/protocol/buildlog"
)

// LogPart is a decrypted piece of a log.
type LogPart struct {
	Text  []byte
	First bool // true for the first part of a builder's log
	Anew  bool // another builder has taken over, so this part starts a new log
	// Superseded is true if the build had already moved to another builder when this part was read.
	Superseded bool
	// Assignment is the id of the builder's assignment, and Offset is the part's sequence number in that builder's log.
	Assignment [32]byte
	Offset     uint64
}

// OpenLog yields the decrypted parts of a build's log. It tries each of this account's log keys, and also reads logs
// that the account's team shares. If followIt is true, it keeps yielding new parts while the build runs.
func (f *Farm) OpenLog(ctx context.Context, id [32]byte, followIt bool) iter.Seq2[LogPart, error] {
	return f.decryptLog(id, f.ReadTeamLog(ctx, id, followIt))
}

func (f *Farm) decryptLog(id [32]byte, chunks iter.Seq2[*gavelv1.LogChunk, error]) iter.Seq2[LogPart, error] {
	return func(yield func(LogPart, error) bool) {
		keys, noKey := f.logKeys() // noKey is not fatal yet, because a log that the team shares needs none of these keys
		var assignment []byte
		for chunk, err := range chunks {
			if err != nil {
				yield(LogPart{}, refusal.Plain(err))
				return
			}
			if len(chunk.Lease) != 32 {
				yield(LogPart{}, fmt.Errorf("reading the log: a chunk's assignment id has %d bytes, want 32", len(chunk.Lease)))
				return
			}
			part := LogPart{
				First: chunk.Offset == 0, Anew: assignment != nil && !bytes.Equal(assignment, chunk.Lease),
				Assignment: [32]byte(chunk.Lease), Offset: chunk.Offset, Superseded: chunk.Superseded,
			}
			if assignment == nil { // the first chunk
				for i := range keys {
					if keys[i], err = buildlog.KeyOf(keys[i], chunk.Order); err != nil {
						yield(LogPart{}, err)
						return
					}
				}
				keys = append(keys, buildlog.TeamKey())
			}
			assignment = chunk.Lease
			var opened error
			for i, k := range keys {
				if part.Text, opened = seal.OpenLog(k, id, part.Assignment, part.Offset, chunk.Data); opened == nil {
					keys[0], keys[i] = k, keys[0] // try this key first for the next chunks
					break
				}
			}
			if opened != nil {
				yield(LogPart{}, cmp.Or(noKey, fmt.Errorf("reading the log: %w. Was the build submitted with another --key?", opened)))
				return
			}
			if !yield(part, nil) {
				return
			}
		}
	}
}

// logKeys returns the keys that may decrypt this account's logs: its own log key, and that of the farm's default
// requester. Earlier releases encrypted logs to the requester's key for every account that used the farm's directory.
func (f *Farm) logKeys() (found []*seal.PrivateKey, err error) {
	if f.lineLogKey != nil {
		return []*seal.PrivateKey{f.lineLogKey}, nil
	}
	for _, path := range []string{f.logKey, f.File.Requester.LogKey} {
		if path == "" { // a farm that was given by its address has no requester key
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
	return nil, refusal.Because(fmt.Errorf("there is no key to decrypt the log: %w. Use the --key that the build was submitted with", err))
}
