// Package image has gavel image, which manages the images that a farm's builds run in, and the registries that the farm
// pulls them from.
package image
