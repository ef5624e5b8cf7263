package farmtasks

import (
	"fmt"

	"gavel/internal/base/durable"
)

// writeSecret writes data to path with mode 0600. A crash leaves either the complete old
// file or the complete new one, and perhaps a temporary file.
func writeSecret(path string, data []byte) error {
	if err := (durable.File{Temp: ".secret-*"}).Write(path, data); err != nil {
		return fmt.Errorf("writing %s: %w", path, err)
	}
	return nil
}
