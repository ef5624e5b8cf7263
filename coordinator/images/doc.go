// Package images owns the names of a farm's images and what each image is made
// of, in a directory that the coordinators of one store share. It stores no
// content, checks no layer and decides nothing about money. An image is named by the
// digest of its config, and the config names the layers, so whoever runs an image need not
// trust this record. The account that took a name, or an admin, may give it to another image, but
// a former member changes nothing that it added as a member. The directory also lists the registries from which the farm pulls.
package images
