package locktext

import (
	"bytes"
	"fmt"

	"github.com/pelletier/go-toml/v2/unstable"
)

// These constants limit the number of entries in a lock file. A size limit is not enough, because a parser needs memory
// for each entry, however short.
const (
	// MaxItems limits the lines and entries of a lock file.
	MaxItems = 1_000_000
	// MaxYAMLItems replaces MaxItems for YAML. It is lower, because the YAML parser needs up to 2.5 kB for each item.
	MaxYAMLItems = 250_000
	// maxKeys limits the number of TOML keys in one package, and the number outside of all packages. The limit is needed
	// because the parser compares each key with all earlier ones.
	maxKeys = 5000
	// maxDots limits the number of dotted parts in TOML keys. It is needed because the parser stores all parts of an
	// expression before checkKeys can see any.
	maxDots = 2 * MaxItems
)

// CheckItems returns an error if a text has too many lines and entries. It counts the characters that begin or separate
// them in JSON, YAML and TOML, including YAML's three non-ASCII line breaks.
func CheckItems(text []byte, maximum int) error {
	n := 0
	for _, mark := range []string{"\n", "\u0085", "\u2028", "\u2029", ",", "[", "{", "- ", "? "} {
		n += bytes.Count(text, []byte(mark))
	}
	if n > maximum {
		return fmt.Errorf("the file has %d lines and entries, and gavel reads at most %d", n, maximum)
	}
	return nil
}

// checkKeys returns an error if TOML has more than maxKeys sibling keys. It leaves syntax errors for the decoder to
// report.
func checkKeys(text []byte) error {
	if n := bytes.Count(text, []byte(".")); n > maxDots {
		return fmt.Errorf("the file has %d dots, and gavel reads at most %d", n, maxDots)
	}
	var p unstable.Parser
	var outside, inPackage int
	count := &outside
	for p.Reset(text); p.NextExpression(); {
		e := p.Expression()
		parts, first := keyOf(e)
		switch {
		case e.Kind == unstable.KeyValue:
		case first != "package":
			count = &outside
		case e.Kind == unstable.ArrayTable && parts == 1:
			count, inPackage = &inPackage, 0
		default:
			count = &inPackage
		}
		if *count += parts; *count > maxKeys || widestTable(e) > maxKeys {
			return fmt.Errorf("a table has more than %d keys, which is the most that gavel reads", maxKeys)
		}
	}
	return nil
}

// keyOf returns the number of dotted parts in the key of a TOML table header or key-value pair, and the first part.
func keyOf(n *unstable.Node) (parts int, first string) {
	for key := n.Key(); key.Next(); parts++ {
		if parts == 0 {
			first = string(key.Node().Data)
		}
	}
	return parts, first
}

// widestTable returns the largest number of keys in any inline table within a node.
func widestTable(n *unstable.Node) (widest int) {
	own := 0
	for children := n.Children(); children.Next(); {
		child := children.Node()
		widest = max(widest, widestTable(child))
		if child.Kind == unstable.KeyValue {
			parts, _ := keyOf(child)
			own += parts
		}
	}
	return max(widest, own)
}
