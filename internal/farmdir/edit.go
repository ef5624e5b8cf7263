package farmdir

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"

	"gavel/api/refusal"
	"gavel/internal/base/userinput"
)

// EditJSON changes an existing configuration file. It adds no defaults, resolves no paths, and keeps the file's mode. It
// writes nothing if edit fails or changes nothing.
func EditJSON[T any](path string, edit func(*T) error) error {
	var v T
	var raw []byte
	info, err := os.Stat(path)
	if err == nil {
		raw, err = ReadFile(path, MaxFarmFileBytes)
	}
	if err == nil {
		_, err = userinput.JSON(raw, &v, userinput.Options{})
	}
	if err != nil {
		return refusal.Because(fmt.Errorf("reading configuration %s: %w", path, err))
	}
	old, _ := json.MarshalIndent(&v, "", "  ") // the next encoding reports an error
	if err := edit(&v); err != nil {
		return err
	}
	if raw, err = json.MarshalIndent(&v, "", "  "); err != nil || bytes.Equal(raw, old) {
		return err
	}
	return WriteFile(path, append(raw, '\n'), info.Mode().Perm())
}
