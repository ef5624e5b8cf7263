//go:build !js

package check

import (
	"flag"

	"gavel/internal/base/recoveryids"
	"gavel/internal/base/repeatedflag"
	"gavel/internal/proof/requirement"
	"gavel/verify/dossier"
)

// This file defines the flags that gavel verify and gavel-verify share. Each program passes its own help texts.

// FlagSet is the part of a *flag.FlagSet that defines flags. Each value that Var gets is also a pflag.Value.
type FlagSet interface {
	StringVar(p *string, name, value, usage string)
	IntVar(p *int, name string, value int, usage string)
	BoolVar(p *bool, name string, value bool, usage string)
	Var(value flag.Value, name, usage string)
}

// BarFlags defines the flags that lower or raise the bar of a check.
func BarFlags(f FlagSet, r *dossier.Request) {
	f.Var(requirement.StrictFlag{Lax: &r.Lax}, "strict", requirement.StrictUsage)
	f.Var(requirement.ValidatorsFlag{Validators: &r.Validators}, "validators", requirement.ValidatorsUsage)
}

// TrustUsage has the help texts of TrustFlags.
type TrustUsage struct {
	Cluster, Genesis, GroupKey, Status, Policy, AsOf, Witness, Quorum string
}

// TrustFlags defines the flags that set whom the reader trusts and what the reader requires. They include BarFlags.
func TrustFlags(f FlagSet, r *dossier.Request, usage TrustUsage) {
	BarFlags(f, r)
	f.StringVar(&r.Cluster, "cluster", "", usage.Cluster)
	f.StringVar(&r.Genesis, "genesis", "", usage.Genesis)
	f.StringVar(&r.GroupKey, "group-key", "", usage.GroupKey)
	f.Var(repeatedflag.Flag{First: &r.Status, More: &r.MoreStatus}, "status", usage.Status)
	f.Var(repeatedflag.Flag{First: &r.Policy, More: &r.MorePolicies}, "policy", usage.Policy)
	f.StringVar(&r.AsOf, "as-of", "", usage.AsOf)
	f.Var(recoveryids.Flag{IDs: &r.Recoveries}, "recovery", recoveryids.FlagUsage)
	f.Var((*repeatedflag.List)(&r.Witnesses), "witness", usage.Witness)
	f.IntVar(&r.Quorum, "witness-quorum", 0, usage.Quorum)
}

// BundleUsage has the help texts of BundleFlags.
type BundleUsage struct {
	Key, With, Alone string
}

// BundleFlags defines the flags that name a bundle's signer, and the files that belong to the bundle.
func BundleFlags(f FlagSet, r *dossier.Request, usage BundleUsage) {
	f.StringVar(&r.Key, "key", "", usage.Key)
	f.StringVar(&r.With, "with", "", usage.With)
	f.BoolVar(&r.Alone, "alone", false, usage.Alone)
}
