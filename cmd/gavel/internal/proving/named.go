package proving

import (
	"os"
	"slices"
	"strings"

	"gavel/api"
	"gavel/api/client/access"
	"gavel/api/client/farmdir"
	"gavel/api/secure"
	"gavel/internal/base/shortid"
)

// ClusterVariable has the id of a farm that GAVEL_FARM names by its address.
const ClusterVariable = "GAVEL_CLUSTER"

// KnownFarms returns the farms that the user's variables and login name. ./farm is none of them, because it could have
// come with the file.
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

// FoundHere reports whether gavel takes ./farm, because neither --farm nor GAVEL_FARM names a farm.
func FoundHere(flag string) bool {
	return flag == "" && strings.TrimSpace(os.Getenv(farmdir.FarmVariable)) == "" && farmdir.Named("") != ""
}

// isReaders reports whether a farm that has answered is the reader's choice. Anybody can send a directory ./farm with a
// file, but nobody can send a running farm. So ./farm counts only if all its addresses are on this machine.
func isReaders(flag string, at *access.Place) bool {
	if !FoundHere(flag) {
		return true
	}
	if at.Dir == "" || len(at.Dir.Remembered()) > 0 { // the addresses are in other files
		return false
	}
	file, err := at.Dir.Read()
	return err == nil && !slices.ContainsFunc(file.Endpoints, func(address string) bool { return !secure.Loopback(address) })
}
