// Crossvet is go vet for another system: it has vet's analyzers, and takes GOOS and GOARCH from its environment. It reads
// the sources of all dependencies, where go vet would first compile them for that system, which takes minutes.
package main

import (
	"golang.org/x/tools/go/analysis/multichecker"
	"golang.org/x/tools/go/analysis/suite/vet"
)

func main() { multichecker.Main(vet.Suite...) }
