package access

import (
	"os"
	"slices"
	"strings"

	"gavel/api/client/farmdir"
	"gavel/api/secure"
)

// FoundHere reports whether gavel has taken ./farm, because neither --farm nor GAVEL_FARM names a farm.
func (p *Place) FoundHere() bool {
	return !p.Named && strings.TrimSpace(os.Getenv(farmdir.FarmVariable)) == "" && farmdir.Named("") != ""
}

// Chosen reports whether a farm that has answered at p counts as the user's own choice, and can therefore be trusted.
//
// A farm that was only found in ./farm counts only if all its addresses are on this machine. An attacker could ship
// such a directory together with the checked file, and point it at the attacker's own farm. But a download cannot start
// a farm on this machine.
func (p *Place) Chosen() bool {
	if !p.FoundHere() {
		return true
	}
	if p.Dir == "" || len(p.Dir.Remembered()) > 0 { // the addresses are in other files
		return false
	}
	file, err := p.Dir.Read()
	return err == nil && !slices.ContainsFunc(file.Endpoints, func(address string) bool { return !secure.Loopback(address) })
}
