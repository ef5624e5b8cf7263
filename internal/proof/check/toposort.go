package check

import "slices"

// node is a vertex of a proof's dependency graph: a step, a directory, an input, or the content of a produced file. A
// node is "settled" once the nodes that it needs are settled. So a step is accepted as a file's origin only after the
// origins of its own inputs are known.
type node struct {
	needs    []*node
	either   bool // one settled dependency is enough to settle this node
	hasFiles bool // for a directory: it contains a file at some depth
	step     *step
	input    *input

	// The fields of this group are the working state of the topological sort. Only the functions settle and settleComponent
	// set them.
	neededBy   []*node
	waitsFor   int
	settled    bool
	by         *step // the first step found that needs this node
	index, low int   // for Tarjan's algorithm; index is 0 until the node is visited
	stacked    bool
}

// settle visits every node that root depends on, and returns the nodes in the order in which they were settled. If inputs
// form a cycle, settle passes them to the callback `cycle`, which must return at least one input to treat as a leaf.
//
// settle finds the strongly connected components with Tarjan's algorithm, dependencies first. It does not recurse, because
// it also runs in browsers, whose stack is small, and a chain of steps may be long.
func settle(root *node, cycle func(waiting []*input) []*input) (order []*node) {
	type frame struct {
		*node
		next int
	}
	var path []frame
	var stack []*node
	visited := 0
	enter := func(n *node, by *step) {
		visited++
		n.index, n.low, n.stacked, n.by = visited, visited, true, by
		path, stack = append(path, frame{node: n}), append(stack, n)
	}
	for enter(root, nil); len(path) > 0; {
		top := &path[len(path)-1]
		n := top.node
		if top.next < len(n.needs) {
			need, by := n.needs[top.next], n.by
			top.next++
			if n.step != nil {
				by = n.step
			}
			if need.index == 0 {
				enter(need, by)
			} else if need.stacked {
				n.low = min(n.low, need.index)
			}
			continue
		}
		if path = path[:len(path)-1]; len(path) > 0 {
			above := path[len(path)-1]
			above.low = min(above.low, n.low)
		}
		if n.low == n.index {
			first := len(stack) - 1
			for stack[first] != n {
				first--
			}
			order = settleComponent(stack[first:], order, cycle)
			stack = stack[:first]
		}
	}
	return order
}

// settleComponent appends the nodes of one strongly connected component to `order`, each after the nodes that it needs.
// If a cycle blocks this, the callback `cycle` chooses the inputs that go first. Everything that the component needs
// from outside must already be in `order`.
func settleComponent(nodes, order []*node, cycle func([]*input) []*input) []*node {
	next := len(order)
	release := func(n *node) {
		if !n.settled {
			n.settled, order = true, append(order, n)
		}
	}
	for _, n := range nodes {
		n.stacked = false
		for _, need := range n.needs {
			if !need.settled {
				n.waitsFor, need.neededBy = n.waitsFor+1, append(need.neededBy, n)
			}
		}
	}
	for _, n := range nodes {
		if n.waitsFor == 0 || n.either && n.waitsFor < len(n.needs) {
			release(n)
		}
	}
	for {
		for ; next < len(order); next++ {
			for _, n := range order[next].neededBy {
				if n.waitsFor--; n.waitsFor == 0 || n.either {
					release(n)
				}
			}
		}
		var waiting []*input
		for _, n := range slices.Backward(nodes) {
			if !n.settled && n.input != nil {
				waiting = append(waiting, n.input)
			}
		}
		if len(waiting) == 0 { // no input is waiting, so no cycle is left: every cycle contains an input
			return order
		}
		for _, in := range cycle(waiting) {
			release(&in.node)
		}
	}
}
