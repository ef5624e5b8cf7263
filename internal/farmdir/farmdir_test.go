package farmdir

import (
	"fmt"
	"strings"
	"testing"
)

// GAVEL_FARM=https://farm.example:7300 was answered with the advice to start a farm in that directory.
func TestAMistypedAddressIsExplained(t *testing.T) {
	for named, want := range map[Dir]string{
		"https://farm.example:7300": "HOST:PORT, such as farm.example:7300, and not a URL", "farm.example": "add the port", "nowhere": "gavel up --farm nowhere",
		"My Home/farm": "gavel up --farm 'My Home/farm'",
	} {
		if _, err := named.Read(); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v", named, err)
		}
	}
}
