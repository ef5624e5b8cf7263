package farmdir

import (
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"

	"gavel/internal/base/durable"
)

// ReadFile reads a whole file of at most limit bytes.
func ReadFile(path string, limit int64) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err != nil {
		return nil, err
	}
	if int64(len(raw)) > limit {
		return nil, fmt.Errorf("%s is larger than %d bytes", path, limit)
	}
	return raw, nil
}

// WriteJSON writes v to path as JSON, atomically: a reader finds either the old file or the new one.
func WriteJSON(path string, v any) error {
	raw, err := json.MarshalIndent(v, "", "  ")
	if err != nil {
		return fmt.Errorf("encoding %s: %w", path, err)
	}
	return WriteFile(path, append(raw, '\n'), 0o644)
}

// WriteFile writes a new file and renames it to path. After a crash there is either the old
// file or the new one.
func WriteFile(path string, content []byte, mode fs.FileMode) error {
	file := durable.File{Temp: "." + filepath.Base(path) + "-*", Mode: mode}
	if err := file.Write(path, content); err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return nil
}

// These constants limit the size of files that the user names, in case the user names the wrong file.
const (
	MaxPublicKeyBytes = 64 << 10
	MaxGenesisBytes   = 64 << 20
)
