package display

import (
	"fmt"
	"strings"

	gavelv1 "gavel/api/gavel/v1"
	"gavel/internal/display/words"
)

// These are the values of PoolAbility.CanBuild. A coordinator never sends Unknown: a client uses it if the coordinator
// gave no answer.
const (
	AbilityYes     = "yes"
	Waits          = "waits"
	AbilityNo      = "no"
	Closed         = "closed"
	AbilityUnknown = "unknown"
)

// These are the values of PoolAbility.Needs.
const (
	NeedsImage  = "image"
	NeedsTicket = "ticket"
	NeedsLease  = "lease"
)

var needWords = map[string]string{
	NeedsImage:  "with an image (--image)",
	NeedsTicket: "for holders of lottery tickets",
	NeedsLease:  "for holders of leases",
}

// Ability says whether a pool can build, as commands and pages show it.
type Ability struct {
	Pool       string   `json:"pool"`
	CanBuild   string   `json:"can_build"`       // yes, waits, no, closed or unknown
	Needs      []string `json:"needs,omitempty"` // with yes, what a build must have: image, ticket or lease
	WaitMillis int64    `json:"wait_millis,omitempty"`
	Says       string   `json:"says"`
}

// AbilityOf converts a coordinator's PoolAbility message to an Ability with a readable sentence.
func AbilityOf(a *gavelv1.PoolAbility) Ability {
	says := "may or may not build: " + a.Why
	switch a.CanBuild {
	case AbilityYes:
		var needs []string
		for _, need := range a.Needs {
			text, known := needWords[need]
			if !known {
				text = "with " + need
			}
			needs = append(needs, text)
		}
		says = "can build"
		if len(needs) > 0 {
			says += ", but only " + strings.Join(needs, " and ")
		}
	case Waits:
		says = fmt.Sprintf("cannot build now, and builds wait for up to %s: %s", words.LastingMillis(a.WaitMillis), a.Why)
	case AbilityNo:
		says = "cannot build: " + a.Why
	case Closed:
		says = "is closed, and takes no new builds"
	}
	return Ability{Pool: a.Pool, CanBuild: a.CanBuild, Needs: a.Needs, WaitMillis: a.WaitMillis, Says: "pool " + a.Pool + " " + says}
}

// KeysHeld is the reason why no pool of a restored farm can build at first. gavel cluster status recognises this text.
const KeysHeld = "the farm was restored, and holds all keys and workers until its admin runs gavel account admit --confirm"
