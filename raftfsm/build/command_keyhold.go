package build

import "fmt"

// A restore brings back the keys that were revoked after its backup. So the admin holds all keys in the entry of the
// recovery, and releases them after reading their list. Both commands are a TypeAdmit for an operator that stands for
// the recovery. Apply treats them like any other, so a hold needs no version of the rules.

// KeyHold returns the payload of the command that holds the farm's keys after a recovery. The operator's only member is
// the recovery's id, which is the hash of no key.
func KeyHold(recovery ID) *Admit {
	hold := KeyRelease(recovery)
	hold.Members = []Member{{Account: recovery}}
	return hold
}

// KeyRelease returns the payload of the command that ends a KeyHold.
func KeyRelease(recovery ID) *Admit {
	return &Admit{Operator: fmt.Sprintf("restore-%x", recovery[:16])}
}
