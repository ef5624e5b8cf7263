package worker

import (
	"encoding/hex"
	"log/slog"
	"os"
	"path/filepath"
	"strings"

	"gavel/internal/base/durable"
	"gavel/raftfsm/build"
)

// ownerName is the file that keeps the mark of a worker's containers and images. It has the mark, a space,
// and the path of the worker's directory.
const ownerName = "sandbox-owner"

// ownerBytes is how much of a key's hash a mark has.
const ownerBytes = 16

// sandboxOwner returns the mark of all that this worker leaves on the machine. The first start takes it from the key. It stays when the key
// is replaced, so that the worker still finds and removes what it has left. The account cannot be the mark, because the
// sandbox starts before the farm answers. A copy of the directory may become another worker, so it takes its own key.
func sandboxOwner(dir string, key build.ID, log *slog.Logger) string {
	owner := hex.EncodeToString(key[:ownerBytes])
	dir, err := filepath.Abs(dir)
	if err != nil {
		return owner
	}
	path := filepath.Join(dir, ownerName)
	text, _ := os.ReadFile(path) // a missing or damaged file is written again
	kept, keptDir, _ := strings.Cut(string(text), " ")
	if raw, err := hex.DecodeString(kept); err == nil && len(raw) == ownerBytes && keptDir == dir {
		return kept
	}
	file := durable.File{Temp: "." + ownerName + "-*"}
	if err := file.Write(path, []byte(owner+" "+dir)); err != nil { // a full disk must not prevent the start
		log.Warn("with another key it would not find its containers and images", "why", err)
	}
	return owner
}
