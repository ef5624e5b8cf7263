package tree

import (
	"fmt"
	"strings"

	"gavel/internal/base/lazyregexp"
	"gavel/internal/base/symlinks"
)

// notOnWindows matches a path that Windows refuses or interprets differently. Such a path has a reserved character, a
// name that ends with a dot or a space, or the name of a device.
var notOnWindows = lazyregexp.New(`(?i)[\\:*?"<>|\x00-\x1f]|[. ](/|$)|(^|/)(con|prn|aux|nul|com[0-9]|lpt[0-9]|conin\$|conout\$)(/|$)`)

// checkNames returns an error if the entries cannot be written unchanged on the given system, which is a runtime.GOOS
// value. File systems of macOS and Windows usually ignore case, so one file could silently replace another.
func checkNames(system string, es []Entry) error {
	if system != "darwin" && system != "windows" {
		return nil
	}
	seen := make(map[string]string, len(es))
	for _, e := range es {
		folded := strings.ToLower(e.Path)
		if other, ok := seen[folded]; ok {
			return fmt.Errorf("%q and %q differ only in case, so this system treats them as the same path", other, e.Path)
		}
		seen[folded] = e.Path
		switch {
		case symlinks.Winds(e.Target): // the name before a ".." may be a link in another case
			return fmt.Errorf("the link %q could lead elsewhere on this system, because its target %q has .. after a name", e.Path, e.Target)
		case system != "windows":
		case notOnWindows.MatchString(e.Path):
			return fmt.Errorf("%q is not a valid file name on Windows", e.Path)
		case strings.ContainsAny(e.Target, `\:`): // CheckEntries has taken ..\.. for one name
			return fmt.Errorf("the link %q would lead elsewhere on Windows, because its target %q contains a backslash or a colon", e.Path, e.Target)
		}
	}
	return nil
}
