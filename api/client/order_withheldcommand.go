package client

import (
	"crypto/rand"
	"encoding/hex"
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"gavel/internal/farmdir"
)

// Withhold keeps the order's command and environment out of the attestations, which then show only a salted hash of
// the two. Each call chooses a new random salt.
func (o *Order) Withhold() {
	o.Action.Salt = new([32]byte)
	_, _ = rand.Read(o.Action.Salt[:]) // never fails
}

// withheldName is the name of the file that reveals a withheld command. It is
// saved beside the build's attestations.
const withheldName = "withheld.json"

// keepWithheld saves the file that reveals the order's command, if Withhold has hidden the command. If saving fails,
// the build continues, because the salt can still be read from the farm's copy of the action.
func (f *Farm) keepWithheld(o *Order, id [32]byte) {
	w := o.Action.Withheld()
	if w == nil {
		return
	}
	dir := f.Dir.Attestations(hex.EncodeToString(id[:]))
	path := filepath.Join(dir, withheldName)
	raw, err := w.File()
	if err == nil {
		err = errors.Join(os.MkdirAll(dir, 0o700), farmdir.WriteFile(path, raw, 0o600))
	}
	if errors.Is(err, fs.ErrPermission) { // the farm's directory belongs to another user
		path = "withheld-" + hex.EncodeToString(id[:4]) + ".json"
		err = farmdir.WriteFile(path, raw, 0o600)
	}
	if err != nil {
		f.Tell("the build was accepted, but the file that shows its withheld command could not be written: %v", err)
		return
	}
	f.Tell("the attestations do not show the command and its environment. Keep the file %s, which reveals both. Anybody who has this file can check the command and the environment against the attestations", path)
}
