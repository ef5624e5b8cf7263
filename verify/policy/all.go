package policy

import (
	"errors"
	"fmt"
	"slices"
)

// All combines policies into one that is met only if every one of them is met. The result's exported fields show only the first
// policy's rules, except that ReleaseFarms and Workflow are merged from all policies. All returns nil if there is no policy.
func All(policies ...*Policy) (*Policy, error) {
	if len(policies) == 0 {
		return nil, nil
	}
	all := *policies[0]
	all.ReleaseFarms, all.more = slices.Clone(all.ReleaseFarms), slices.Clone(all.more)
	for _, p := range policies[1:] {
		for _, f := range p.ReleaseFarms {
			switch at := slices.IndexFunc(all.ReleaseFarms, func(had ReleaseFarm) bool { return had.Cluster == f.Cluster }); {
			case at < 0:
				all.ReleaseFarms = append(all.ReleaseFarms, f)
			case all.ReleaseFarms[at] != f:
				return nil, fmt.Errorf("the policies name different accounts for the farm %x in release_farms", f.Cluster)
			}
		}
		if all.Workflow == nil {
			all.Workflow = p.Workflow
		} else if p.Workflow != nil && *p.Workflow != *all.Workflow {
			return nil, errors.New("the policies differ in release_repository, release_ref or release_workflow: keep these rules in only one policy")
		}
		for _, one := range p.each() {
			one.ReleaseFarms, one.Workflow, one.more = nil, nil, nil
			all.more = append(all.more, one)
		}
	}
	for i := range all.more {
		if all.Workflow != nil && all.more[i].ToolInputs == nil { // a trusted CI job may use any tool input, unless the policy lists some
			all.more[i].ToolInputs = []Input{{Pattern: "*"}}
		}
	}
	return &all, nil
}

// each returns the policies that were combined into p.
func (p *Policy) each() []Policy { return append([]Policy{*p}, p.more...) }

// NamesFarm reports whether the policy requires the key of a particular farm or builder.
func (p *Policy) NamesFarm() bool {
	return slices.ContainsFunc(p.each(), func(p Policy) bool { return p.Clusters != nil || p.Builders != nil })
}
