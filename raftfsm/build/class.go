package build

import "strings"

// stampPrefix begins the last component of a class that has a stamp.
const stampPrefix = "/tools-"

// Stamped returns a class with the stamp of the machine's own tools, which changes whenever they
// do. Workers declare it under RuleToolsStamped.
func Stamped(class, stamp string) string { return class + stampPrefix + stamp }

// alike reports whether a machine of one class may judge a result of the other. Stamps differ
// between machines that installed the same tools at different times, so they do not count.
func (r Rules) alike(a, b string) bool {
	if r.Has(RuleToolsStamped) {
		a, _, _ = strings.Cut(a, stampPrefix)
		b, _, _ = strings.Cut(b, stampPrefix)
	}
	return a == b
}
