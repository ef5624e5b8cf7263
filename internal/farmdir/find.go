package farmdir

import (
	"os"
	"path/filepath"
	"strings"

	"gavel/api/refusal"
	"gavel/internal/base/userinput"
)

// FarmVariable is the environment variable that names a farm, as --farm does.
const FarmVariable = "GAVEL_FARM"

// Named returns the farm's directory or addresses. It uses the value of the --farm flag, or else $GAVEL_FARM, or else
// ./farm if a farm or the worker of gavel up --join is there. It returns "" if none of them names a farm.
func Named(flag string) string {
	if flag != "" {
		return flag
	}
	if text := strings.TrimSpace(os.Getenv(FarmVariable)); text != "" {
		return text
	}
	const here = Dir("farm")
	for _, mark := range []string{here.File(), filepath.Join(here.Node("worker"), "worker.json")} {
		if _, err := os.Stat(mark); err == nil {
			return string(here)
		}
	}
	return ""
}

// Addresses parses a comma-separated list of HOST:PORT. It returns nil for any other text, which names a directory.
func Addresses(text string) []string { return userinput.Addresses(text) }

// NoneNamed returns the error for a user who has not named any farm.
func NoneNamed() error {
	return refusal.Malformed("no farm is named, and ./farm holds none: set --farm or GAVEL_FARM to the farm's directory or to its address, such as farm.example:7300. `gavel up` starts a farm in ./farm, and `gavel login` saves an address for later commands")
}

// Find returns the directory of the farm that --farm, $GAVEL_FARM or the current directory
// names.
func Find(flag string) (Dir, error) {
	named := Named(flag)
	if named == "" {
		return "", NoneNamed()
	}
	if Addresses(named) != nil {
		return "", refusal.Malformed("%s is a farm's address, but this command needs the farm's directory: run the command on the farm's machine, with --farm DIR", named)
	}
	return Dir(named), nil
}
