package crate

import (
	"strings"

	"gavel/internal/published/ecosystem"
)

// excludes reports whether the manifest's include or exclude keeps a file out of the crate. Both have the patterns of a .gitignore.
func (s *source) excludes(file string) bool {
	if include := ecosystem.Texts(s.field("include")); len(include) > 0 {
		return !ecosystem.IsListed(include, file)
	}
	return ecosystem.IsListed(ecosystem.Texts(s.field("exclude")), file)
}

// findMissingFiles records a hazard if the crate lacks files that cargo packs, other than accessories.
func (c *crate) findMissingFiles() {
	isCrate := func(dir string) bool { return c.committed.Has(dir + "/" + manifestFile) }
	var missing []string
	for _, file := range c.committed {
		switch {
		case ecosystem.Has(c.shipped, file), ecosystem.IsAccessory(file), file == lockFile, strings.HasPrefix(file, "target/"):
		case !c.source.excludes(file) && !ecosystem.InNestedPackage(file, isCrate):
			missing = append(missing, file)
		}
	}
	c.Hazards = append(c.Hazards, ecosystem.Lacks(missing, "which cargo packs")...)
}
