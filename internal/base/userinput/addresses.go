package userinput

import (
	"net"
	"strconv"
	"strings"
)

// Addresses parses a comma-separated list of HOST:PORT. It returns nil for any other text, such as ./farm:1. It does not
// look at the disk, because a download can bring a directory that has the name of an address.
func Addresses(text string) (all []string) {
	for part := range strings.SplitSeq(text, ",") {
		part = strings.TrimSpace(part)
		host, port, err := net.SplitHostPort(part)
		if _, bad := strconv.ParseUint(port, 10, 16); err != nil || bad != nil || host == "" || strings.Contains(host, "/") {
			return nil
		}
		all = append(all, part)
	}
	return all
}
