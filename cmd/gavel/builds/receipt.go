package builds

import (
	"fmt"
	"os"

	"google.golang.org/protobuf/encoding/protojson"

	gavelv1 "gavel/api/gavel/v1"
)

// KeepReceipt writes a receipt to a file, as gavel audit reads it.
func KeepReceipt(path string, r *gavelv1.Receipt) error {
	raw, err := protojson.Marshal(r)
	if err == nil {
		err = os.WriteFile(path, append(raw, '\n'), 0o666)
	}
	if err != nil {
		return fmt.Errorf("saving the receipt: %w", err)
	}
	return nil
}

// writable makes sure that a file can be written, and leaves what it holds.
func writable(path string) error {
	f, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE, 0o666)
	if err != nil {
		return err
	}
	return f.Close()
}
