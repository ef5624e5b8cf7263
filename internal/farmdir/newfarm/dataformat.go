package newfarm

import (
	"cmp"

	"gavel/coordinator"
	"gavel/internal/base/dataformat"
	"gavel/internal/farmdir"
	"gavel/raftfsm"
)

// CheckFormat returns an error if a directory made by gavel up, or the directory of one of its nodes, has a data format
// that is newer than this release. It writes nothing.
func CheckFormat(d farmdir.Dir) error {
	if err := dataformat.Check(string(d)); err != nil { // first, because its settings may be unreadable then
		return err
	}
	s, err := ReadSettings(d)
	if err != nil || s == nil {
		return err
	}
	var dirs []string
	for i := 1; i <= min(s.Coordinators, raftfsm.MaxCoordinators); i++ {
		dirs = append(dirs, dataformat.Coordinator(d.Node(CoordinatorName(i)), d.Store())...)
		dirs = append(dirs, dataformat.Coordinator(d.Node(CoordinatorName(i)), storeApart(d, i))...)
	}
	for i := 1; i <= min(s.Workers, maxUpWorkers); i++ {
		dirs = append(dirs, dataformat.Worker(d.Node(WorkerName(i)))...)
	}
	return dataformat.Check(dirs...)
}

// CheckFormat returns an error if one of the machine's directories has a data format that is newer than this release.
// It writes nothing.
func (m *Machine) CheckFormat() error {
	c := coordinator.Config{Dir: m.Dir.Node(MachineNode), Store: cmp.Or(m.Store, m.Dir.Store()), Mirror: true}
	return dataformat.Check(append([]string{string(m.Dir)}, dataformat.Coordinator(c.Dir, c.StoreDir())...)...)
}
