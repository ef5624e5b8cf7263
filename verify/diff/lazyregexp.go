package diff

import (
	"regexp"
	"sync"
)

// lazyRegexp is a function that returns a regular expression, and compiles it on first use. Compiling all of this
// package's expressions at start-up would delay every gavel command by a few milliseconds.
type lazyRegexp func() *regexp.Regexp

func lazy(expression string) lazyRegexp {
	return sync.OnceValue(func() *regexp.Regexp { return regexp.MustCompile(expression) })
}
