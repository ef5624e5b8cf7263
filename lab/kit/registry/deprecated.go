// Package registry is the old place of a test kit. It holds aliases of the names that were released here.
//
// Deprecated: the kit is for gavel's own tests, in internal/testkit/registry.
package registry

import "gavel/internal/testkit/registry"

const (
	CratesIO     = registry.CratesIO
	NoSource     = registry.NoSource
	SelfBuilding = registry.SelfBuilding
	SetupPy      = registry.SetupPy
	Setuptools   = registry.Setuptools
)

type (
	Cargo           = registry.Cargo
	CargoCrate      = registry.CargoCrate
	CargoDependency = registry.CargoDependency
	Go              = registry.Go
	GoModule        = registry.GoModule
	NPM             = registry.NPM
	NPMPackage      = registry.NPMPackage
	PyPI            = registry.PyPI
	PyPIProject     = registry.PyPIProject
	PyPISource      = registry.PyPISource
)

func CargoConfig(url string) string { return registry.CargoConfig(url) }

func CargoLock(project, version string, from ...*Cargo) string {
	return registry.CargoLock(project, version, from...)
}

func NPMIntegrity(tarball []byte) string { return registry.NPMIntegrity(tarball) }

func NewCargo(crates ...CargoCrate) (*Cargo, error) { return registry.NewCargo(crates...) }

func NewCargoAt(index string, crates ...CargoCrate) (*Cargo, error) {
	return registry.NewCargoAt(index, crates...)
}

func NewGo(modules ...GoModule) (*Go, error) { return registry.NewGo(modules...) }

func NewNPM(packages ...NPMPackage) (*NPM, error) { return registry.NewNPM(packages...) }

func NewPyPI(projects ...PyPIProject) (*PyPI, error) { return registry.NewPyPI(projects...) }
