package proving

import (
	"encoding/hex"
	"fmt"
	"os"
	"slices"
	"strings"

	"gavel/api"
	"gavel/api/client/access"
	"gavel/api/client/farmdir"
	"gavel/api/secure"
	"gavel/cmd/gavel/cli"
	"gavel/internal/base/shortid"
)

// ClusterVariable is the environment variable with the farm's cluster id. It is for the case that GAVEL_FARM gives only
// an address.
const ClusterVariable = "GAVEL_CLUSTER"

// KnownFarms returns the cluster ids of the farms that the user's environment variables and saved login name. It
// excludes ./farm, because that directory could have come with the file that is being checked.
func KnownFarms() (ids [][32]byte) {
	if id := access.ClusterOfVariable(); id != [32]byte{} {
		ids = append(ids, id)
	}
	if id, ok := shortid.Whole(strings.TrimSpace(os.Getenv(ClusterVariable))); ok {
		ids = append(ids, id)
	}
	if dir := strings.TrimSpace(os.Getenv(farmdir.FarmVariable)); dir != "" {
		var o api.Options
		if farmdir.Dir(dir).Trust(&o) == nil { // an address says nothing offline
			ids = append(ids, o.Cluster)
		}
	}
	if l, _ := access.ReadLogin(); l != nil { // a damaged login names no farm
		if id, err := access.ParseCluster(l.Cluster); err == nil {
			ids = append(ids, id)
		}
	}
	return ids
}

// WholeCluster expands an abbreviated cluster id, as reports print it, to the full id. It returns any other text
// unchanged.
//
// A forger can create a farm whose id has the same prefix. So the prefix only selects among the farms that the user has
// named: KnownFarms, and the directory of --farm.
func WholeCluster(text, farmFlag string) (string, error) {
	if _, whole := shortid.Whole(text); whole || !shortid.Valid(text) {
		return text, nil
	}
	named := KnownFarms()
	var o api.Options
	if farmFlag != "" && farmdir.Dir(farmFlag).Trust(&o) == nil { // an address is no word of the user about the id
		named = append(named, o.Cluster)
	}
	var found []string
	for _, id := range named {
		if whole := hex.EncodeToString(id[:]); strings.HasPrefix(whole, strings.ToLower(text)) && !slices.Contains(found, whole) {
			found = append(found, whole)
		}
	}
	switch len(found) {
	case 0:
		return "", cli.Refused(fmt.Errorf("--cluster %s is only the start of an id, and a forged farm could have the same start. "+
			"Give all 64 digits, which `gavel cluster status` prints, or name your farm's directory with --farm or GAVEL_FARM", text))
	case 1:
		return found[0], nil
	}
	return "", cli.Refused(shortid.Ambiguous("farms", text, found))
}

// FoundHere reports whether gavel takes ./farm, because neither --farm nor GAVEL_FARM names a farm.
func FoundHere(flag string) bool {
	return flag == "" && strings.TrimSpace(os.Getenv(farmdir.FarmVariable)) == "" && farmdir.Named("") != ""
}

// chosenByUser reports whether a farm that has answered counts as the user's own choice, and can therefore be trusted.
//
// A farm that was only found in ./farm counts only if all its addresses are on this machine. An attacker could ship
// such a directory together with the checked file, and point it at the attacker's own farm. But a download cannot start
// a farm on this machine.
func chosenByUser(flag string, at *access.Place) bool {
	if !FoundHere(flag) {
		return true
	}
	if at.Dir == "" || len(at.Dir.Remembered()) > 0 { // the addresses are in other files
		return false
	}
	file, err := at.Dir.Read()
	return err == nil && !slices.ContainsFunc(file.Endpoints, func(address string) bool { return !secure.Loopback(address) })
}
