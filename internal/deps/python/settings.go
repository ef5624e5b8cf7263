package python

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"slices"
	"strings"
)

// pypiIndex is pip's default index.
const pypiIndex = "https://pypi.org/simple"

// settings are the user's settings of pip, by the long names of its options.
type settings map[string]string

// readSettings reads the settings that pip install would use. An [install] section overrides a section for all
// commands, even in another file. Environment variables override all files.
func readSettings() (settings, error) {
	merged := map[string]string{}
	for _, name := range configFiles() {
		raw, err := readLimited(name, maxSettingsBytes)
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		var found map[string]string
		if err == nil {
			found, err = parseConfig(raw)
		}
		if err != nil {
			return nil, fmt.Errorf("reading your pip settings in %s: %w", name, err)
		}
		maps.Copy(merged, found)
	}
	out := settings{}
	for _, section := range []string{"global", "install"} {
		for _, key := range slices.Sorted(maps.Keys(merged)) {
			if name, ok := strings.CutPrefix(key, section+"."); ok {
				out.set(name, merged[key])
			}
		}
	}
	for _, pair := range os.Environ() {
		if name, value, _ := strings.Cut(pair, "="); strings.HasPrefix(name, "PIP_") {
			out.set(optionName(name[len("PIP_"):]), value)
		}
	}
	return out, nil
}

// set stores a setting. Like pip, it ignores an empty value.
func (s settings) set(name, value string) {
	if name == "pypi-url" {
		name = "index-url"
	}
	if value != "" {
		s[name] = value
	}
}

func (s settings) list(name string) []string { return strings.Fields(s[name]) }

func (s settings) on(name string) bool {
	return slices.Contains([]string{"y", "yes", "t", "true", "on", "1"}, strings.ToLower(s[name]))
}

// readLimited reads a whole file. It returns an error if the file has more than limit bytes.
func readLimited(name string, limit int64) ([]byte, error) {
	f, err := os.Open(name)
	if err != nil {
		return nil, err
	}
	defer f.Close()
	raw, err := io.ReadAll(io.LimitReader(f, limit+1))
	if err == nil && int64(len(raw)) > limit {
		err = fmt.Errorf("the file is larger than %d MB", limit>>20)
	}
	return raw, err
}
