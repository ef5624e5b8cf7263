package locktext

import (
	"bytes"
	"fmt"

	"github.com/pelletier/go-toml/v2/unstable"
)

// A parser needs memory for each entry, however short it is. So a file's size does not bound its cost.
const (
	// MaxItems limits the lines and entries of a lock file.
	MaxItems = 1_000_000
	// MaxYAMLItems is lower, because YAML's parser needs up to 2.5 kB for each.
	MaxYAMLItems = 250_000
	// maxKeys limits the keys of one package in TOML, and those outside of packages. The parser compares each key
	// with all before it.
	maxKeys = 5000
	// maxDots limits the parts of TOML's keys. The parser holds all parts of an expression before checkKeys sees one.
	maxDots = 2 * MaxItems
)

// CheckItems refuses a text with too many lines and entries. It counts the marks that begin or separate them in
// JSON, YAML and TOML. YAML has three line breaks outside of ASCII.
func CheckItems(text []byte, most int) error {
	n := 0
	for _, mark := range []string{"\n", "\u0085", "\u2028", "\u2029", ",", "[", "{", "- ", "? "} {
		n += bytes.Count(text, []byte(mark))
	}
	if n > most {
		return fmt.Errorf("the file has %d lines and entries, and gavel reads at most %d", n, most)
	}
	return nil
}

// checkKeys refuses TOML with more than maxKeys keys side by side. It leaves mistakes to the decoder.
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

// keyOf returns how many parts the key of a header or a pair has, and its first part.
func keyOf(n *unstable.Node) (parts int, first string) {
	for key := n.Key(); key.Next(); parts++ {
		if parts == 0 {
			first = string(key.Node().Data)
		}
	}
	return parts, first
}

// widestTable returns the most keys that an inline table within a node has.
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
