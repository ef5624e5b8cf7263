// Package images stores the names of a farm's container images and the digests of each image's config and layers. It
// keeps them in a directory that the coordinators of one store share. The directory also lists the registries from
// which the farm pulls. The package stores no content, checks no layer and decides nothing about money.
//
// An image is identified by the digest of its config, and the config lists the layers, so a worker need not trust these
// records. The account that took a name, or an admin, may point the name at another image. A former member cannot
// change anything that it added as a member.
package images
