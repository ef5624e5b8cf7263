// Package style has the style sheet and the icon that the window and the checker's page share. It serves nothing
// itself. The style sheet names no other file, so it also works in a saved page.
package style

import _ "embed"

// Base is the style sheet of all pages.
//
//go:embed base.css
var Base string

// Icon is Gavel's icon, in SVG.
//
//go:embed gavel.svg
var Icon string
