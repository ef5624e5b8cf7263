// Package webstyle has the style sheet and the icon of Gavel's web pages. Both the farm's pages and the page that checks
// proofs in a browser use them. The package serves nothing itself. The style sheet refers to no other file, so it also
// works in a saved page.
package webstyle

import _ "embed"

// Base is the style sheet of all pages.
//
//go:embed base.css
var Base string

// Icon is Gavel's icon, in SVG.
//
//go:embed gavel.svg
var Icon string
