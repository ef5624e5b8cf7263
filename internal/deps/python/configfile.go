package python

import (
	"fmt"
	"os"
	"path/filepath"
	"runtime"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/userinput"
)

// configFiles returns the files from which pip reads its settings. Later files take precedence.
func configFiles() (out []string) {
	own := os.Getenv("PIP_CONFIG_FILE")
	if own == os.DevNull {
		return nil
	}
	system := os.Getenv("XDG_CONFIG_DIRS")
	if system == "" {
		system = "/etc/xdg"
	}
	for _, dir := range filepath.SplitList(system) {
		out = append(out, filepath.Join(dir, "pip", "pip.conf"))
	}
	out = append(out, "/etc/pip.conf")
	name := "pip.conf"
	if runtime.GOOS == "windows" {
		name = "pip.ini"
	}
	if _, err := os.Stat(own); own == "" || err != nil { // the file that is named takes the place of the user's
		if home, err := os.UserHomeDir(); err == nil {
			out = append(out, filepath.Join(home, ".pip", "pip.conf"))
		}
		if dir, err := os.UserConfigDir(); err == nil {
			out = append(out, filepath.Join(dir, "pip", name))
		}
	}
	for _, environment := range []string{"CONDA_PREFIX", "VIRTUAL_ENV"} {
		if dir := os.Getenv(environment); dir != "" {
			out = append(out, filepath.Join(dir, name))
		}
	}
	if own != "" {
		out = append(out, own)
	}
	return out
}

var section = lazyregexp.New(`^\[(.+)\]`)

// parseConfig parses a file as Python's configparser does. The keys of the result are SECTION.OPTION. The lines of a
// multi-line value are joined with line feeds.
func parseConfig(raw []byte) (map[string]string, error) {
	text, err := userinput.Text(raw)
	if err != nil {
		return nil, err
	}
	out := map[string]string{}
	in, key, indent := "", "", 0
	for i, full := range strings.Split(string(text), "\n") {
		t := strings.TrimSpace(full)
		if t == "" || t[0] == '#' || t[0] == ';' {
			continue
		}
		depth := len(full) - len(strings.TrimLeft(full, " \t"))
		if key != "" && depth > indent {
			out[key] += "\n" + t
			continue
		}
		indent = depth
		if head := section.FindStringSubmatch(t); head != nil {
			in, key = head[1], ""
			continue
		}
		at := strings.IndexAny(t, "=:")
		if in == "" || at <= 0 {
			return nil, fmt.Errorf("line %d is neither a [section] nor a setting inside a section, such as index-url = https://…", i+1)
		}
		key = in + "." + optionName(t[:at])
		out[key] = strings.TrimSpace(t[at+1:])
	}
	return out, nil
}

// optionName converts the name of a setting to the form of pip's command-line option, without the leading dashes.
func optionName(name string) string {
	return strings.TrimPrefix(strings.ReplaceAll(strings.ToLower(strings.TrimSpace(name)), "_", "-"), "--")
}
