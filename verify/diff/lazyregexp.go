package diff

import (
	"regexp"
	"sync"
)

// lazyRegexp returns a regular expression that is compiled at its first use. To compile all of this package's would delay
// the start of every gavel command by some milliseconds.
type lazyRegexp func() *regexp.Regexp

func lazy(expression string) lazyRegexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}
