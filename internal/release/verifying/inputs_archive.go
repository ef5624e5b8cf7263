package verifying

import (
	"archive/tar"
	"fmt"
	"io"
	"io/fs"
	"time"

	"gavel/internal/release/recipe"
)

// WriteInputsArchive writes files as a tar whose bytes depend only on their names and contents.
func WriteInputsArchive(to io.Writer, files fs.FS) error {
	out, count := tar.NewWriter(to), 0
	err := fs.WalkDir(files, ".", func(name string, e fs.DirEntry, err error) error { // in lexical order
		if err != nil || e.IsDir() {
			return err
		}
		if count++; count > recipe.MaxInputs {
			return fmt.Errorf("the inputs are more than %d files, which is the limit for %s: leave --with-inputs out", recipe.MaxInputs, InputsArchive)
		}
		in, err := files.Open(name)
		if err != nil {
			return err
		}
		defer in.Close()
		info, err := in.Stat()
		if err == nil {
			err = out.WriteHeader(&tar.Header{Typeflag: tar.TypeReg, Name: name, Size: info.Size(), Mode: 0o644, ModTime: time.Unix(0, 0), Format: tar.FormatPAX})
		}
		if err == nil {
			_, err = io.Copy(out, in)
		}
		return err
	})
	if err != nil {
		return err
	}
	return out.Close()
}
