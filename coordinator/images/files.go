package images

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"gavel/cas"
	"gavel/internal/base/durable"
	"gavel/internal/ociimage"
)

func (r *Registry) recordFile(hash string) string {
	return filepath.Join(r.dir, "records", hash+".json")
}

func (r *Registry) nameFile(n string) string {
	return filepath.Join(r.dir, "names", fileOf(n))
}

// fileOf returns the name of the file for a text: the text in hex, or its hash if that would be too long.
func fileOf(text string) string {
	if len(text) > ociimage.MaxNameBytes {
		return cas.Of([]byte(text)).Hash + ".json"
	}
	return hex.EncodeToString([]byte(text)) + ".json"
}

func (r *Registry) record(hash string) (*Image, error) {
	var img Image
	if err := r.read(r.recordFile(hash), &img); err != nil {
		return nil, err
	}
	return &img, nil
}

func (r *Registry) names() ([]name, error) {
	files, err := os.ReadDir(filepath.Join(r.dir, "names"))
	if err != nil {
		return nil, fmt.Errorf("listing image names: %w", err)
	}
	var all []name
	for _, f := range files {
		if !strings.HasSuffix(f.Name(), ".json") {
			continue
		}
		var x name
		if err := r.read(filepath.Join(r.dir, "names", f.Name()), &x); err == nil {
			all = append(all, x)
		} else if !errors.Is(err, ErrNotFound) {
			return nil, err
		}
	}
	return all, nil
}

func (r *Registry) read(file string, v any) error {
	b, err := os.ReadFile(file)
	if errors.Is(err, fs.ErrNotExist) {
		return ErrNotFound
	}
	if err == nil {
		err = json.Unmarshal(b, v)
	}
	if err != nil {
		return fmt.Errorf("reading the image registry: %s: %w", filepath.Base(file), err)
	}
	return nil
}

// write writes a file so that a crash leaves either the complete new file or none.
func (r *Registry) write(file string, v any) error {
	b, err := json.Marshal(v)
	if err == nil {
		err = durable.File{Temp: ".new-*", Mode: 0o644}.Write(file, b)
	}
	if err != nil {
		return fmt.Errorf("writing the image registry: %w", err)
	}
	return nil
}
