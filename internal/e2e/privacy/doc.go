// Package privacy tests that nothing private leaves by default. Its tests plant a unique string, a canary, in each private
// place, use a farm, and search all that workers, other accounts, other local users and the public can then read. It has
// no code of its own, and its tests have the tag itest, as they need root, Bazel and BusyBox.
package privacy
