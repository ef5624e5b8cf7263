// Package packages tests builds with dependencies, by the tools themselves on farms of their own. It
// has no code of its own, and nothing imports it. Its tests have the tag itest, as they need those
// tools.
package packages
