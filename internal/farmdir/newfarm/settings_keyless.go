package newfarm

import (
	"os"

	"gavel/api/refusal"
	"gavel/internal/farmdir"
)

// The values of Settings.Keyless.
const (
	keylessAlways     = "always"
	keylessNever      = "never"
	keylessOnLoopback = "loopback"
)

// SetKeyless records the value of --keyless.
func (s *Settings) SetKeyless(on bool) {
	s.Keyless = keylessNever
	if on {
		s.Keyless = keylessAlways
	}
}

func (s *Settings) checkKeyless() error {
	switch s.Keyless {
	case keylessAlways:
		if !s.Private {
			return refusal.Malformed("--keyless needs --private: in a farm with prices, somebody's key must pay for each build")
		}
	case keylessNever, keylessOnLoopback, "":
	default:
		return refusal.Malformed("the setting keyless is %q: want %s, %s or %s", s.Keyless, keylessAlways, keylessNever, keylessOnLoopback)
	}
	return nil
}

// resumeKeyless sets s.Keyless when an existing farm starts again. If --keyless was given, the value comes from want.
//
// A farm from an earlier release has no value yet. It gets "loopback", unless it already listens for other machines.
// That test needs the old address, so call resumeKeyless before s.Listen is updated.
func (s *Settings) resumeKeyless(want *Settings, given bool) {
	if given {
		s.Keyless = want.Keyless
	} else if s.Keyless == "" && s.onLoopback() {
		s.Keyless = keylessOnLoopback
	}
}

// ServesKeyless reports whether programs of this machine may build without a key.
func (s *Settings) ServesKeyless() bool {
	return s.Private && s.Keyless != keylessNever && (s.Keyless != keylessOnLoopback || s.onLoopback())
}

// ServesAllUsers reports whether all users of this machine may build without a key, and not only the farm's owner.
func (s *Settings) ServesAllUsers() bool { return s.Keyless == keylessAlways }

// localKeys returns the paths of the signing key and the log key that the farm uses for local programs without a key of
// their own. A farm created by an earlier release has no account for them, so it uses the requester's keys.
func localKeys(d farmdir.Dir, s *Settings) (key, log string) {
	if !s.ServesKeyless() {
		return "", ""
	}
	if _, err := os.Stat(d.Key(farmdir.KeyLocal)); err != nil {
		return d.Key(farmdir.KeyRequester), d.Key(farmdir.KeyRequesterLog)
	}
	return d.Key(farmdir.KeyLocal), d.Key(farmdir.KeyLocalLog)
}
