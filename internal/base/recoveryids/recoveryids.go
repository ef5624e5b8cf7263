// Package recoveryids keeps the ids of the recoveries that a user has accepted. An id belongs to one farm, so
// one list serves all farms. The package never asks a farm: an id must come from the farm's admin.
package recoveryids

import (
	"encoding/hex"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

// Variable is the environment variable with accepted ids, with commas between them.
const Variable = "GAVEL_RECOVERY"

// fileName is the name of the file that lists accepted recovery ids, one per line.
const fileName = "recoveries"

// Parse reads an id.
func Parse(text string) ([32]byte, error) {
	raw, err := hex.DecodeString(strings.TrimSpace(text))
	if err != nil || len(raw) != 32 || [32]byte(raw) == [32]byte{} {
		return [32]byte{}, errors.New("a recovery id must have 64 hexadecimal digits: ask the farm's admin for the full id")
	}
	return [32]byte(raw), nil
}

// UserDir is where gavel keeps the data of this user.
func UserDir() string {
	if data := os.Getenv("XDG_DATA_HOME"); filepath.IsAbs(data) {
		return filepath.Join(data, "gavel")
	}
	if home, err := os.UserHomeDir(); err == nil {
		return filepath.Join(home, ".local", "share", "gavel")
	}
	return ""
}

// Accepted returns the accepted recovery ids from the environment variable and from the lists in UserDir and dirs.
// Lists and entries that cannot be read are ignored.
func Accepted(dirs ...string) [][32]byte {
	ids := parseAll(os.Getenv(Variable))
	for _, dir := range append([]string{UserDir()}, dirs...) {
		ids = append(ids, listed(dir)...)
	}
	return ids
}

// FarmDir returns the directory in UserDir whose list has the ids that are known to belong to one farm, or "".
func FarmDir(cluster [32]byte) string {
	if UserDir() == "" {
		return ""
	}
	return filepath.Join(UserDir(), "recovered", hex.EncodeToString(cluster[:]))
}

// Last returns the id that was accepted last in any of some directories, or zero, and the file of its list.
func Last(dirs ...string) (id [32]byte, file string) {
	var newest time.Time
	for _, dir := range dirs {
		ids, name := listed(dir), filepath.Join(dir, fileName)
		if info, err := os.Stat(name); err == nil && len(ids) > 0 && !info.ModTime().Before(newest) {
			id, file, newest = ids[len(ids)-1], name, info.ModTime()
		}
	}
	return id, file
}

func listed(dir string) [][32]byte {
	if dir == "" {
		return nil
	}
	raw, _ := os.ReadFile(filepath.Join(dir, fileName))
	return parseAll(string(raw))
}

func parseAll(text string) (ids [][32]byte) {
	for word := range strings.FieldsSeq(strings.ReplaceAll(text, ",", " ")) {
		if id, err := Parse(word); err == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// Accept adds an id to the list in a directory. It does nothing for the zero id.
func Accept(dir string, id [32]byte) error {
	if id == [32]byte{} || slices.Contains(listed(dir), id) {
		return nil
	}
	if err := os.MkdirAll(dir, 0o700); err != nil {
		return fmt.Errorf("saving the recovery id: %w", err)
	}
	f, err := os.OpenFile(filepath.Join(dir, fileName), os.O_WRONLY|os.O_CREATE|os.O_APPEND, 0o644)
	if err == nil {
		_, err = fmt.Fprintf(f, "\n%x\n", id) // an editor may have left the last line open
		_ = f.Chmod(0o644)                    // other users of a farm's directory read the list, whatever the umask; only its owner may do this
		err = errors.Join(err, f.Sync(), f.Close())
	}
	if err != nil {
		return fmt.Errorf("saving the recovery id: %w", err)
	}
	return nil
}

// Flag is the value of --recovery, which may be repeated.
type Flag struct{ IDs *[][32]byte }

// FlagUsage is the help text of the flag --recovery.
const FlagUsage = "accept the farm's recovery with this `ID`, besides those of gavel cluster accept and $" + Variable

// Set implements flag.Value.
func (f Flag) Set(text string) error {
	id, err := Parse(text)
	if err == nil {
		*f.IDs = append(*f.IDs, id)
	}
	return err
}

func (Flag) String() string { return "" }

// Type implements pflag.Value.
func (Flag) Type() string { return "id" }

// Repeatable says that the flag takes several ids.
func (Flag) Repeatable() {}
