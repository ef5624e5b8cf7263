package login

import (
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/cmd/gavel/connect"
	"gavel/cmd/gavel/ui"
	"gavel/internal/display/words"
	"gavel/raftfsm/build"
	"gavel/raftfsm/escrow"
)

// CICommand returns the command gavel ci.
func CICommand() *cobra.Command {
	c := &cobra.Command{
		Use:   "ci",
		Short: "let jobs of GitHub and GitLab build without a secret",
		Long: `Lets jobs of GitHub and GitLab build without a secret. The admin names
repositories and branches. A job shows the OpenID token that its CI system gives
it, and gets an account that has a budget and lives for minutes.

  gavel ci add app --github acme/app --branch main  # by the admin
  gavel ci login "$GAVEL_KEY"                       # in the job
  gavel submit --output app . -- make
  gavel ci logout`,
		Args: cobra.NoArgs,
		RunE: cli.Action(func(context.Context, *cobra.Command, []string) error {
			return cli.Usage("the subcommand is missing: gavel ci add, list, remove, login or logout")
		}),
	}
	c.AddCommand(addCommand(), listCommand(), removeCommand(), loginCommand(), logoutCommand())
	return c
}

// asAdmin sets up c as an admin command that connects to the farm and calls run. If the command has an argument, that
// must be a valid name for a CI rule.
func asAdmin(c *cobra.Command, jsonUsage string, run func(context.Context, *client.Farm, *connect.Call) error) *cobra.Command {
	return connect.Command(c, connect.Admin, jsonUsage, func(ctx context.Context, call *connect.Call) error {
		if len(call.Args) > 0 {
			if err := cli.CheckName("a rule", call.Args[0]); err != nil {
				return err
			}
		}
		return connect.First(run)(ctx, call)
	})
}

// ruleFlags are the flags of gavel ci add.
type ruleFlags struct {
	rule           client.CIRule
	github, gitlab string
	branches, tags []string
	budget         cli.Credits
	life           time.Duration
}

func addCommand() *cobra.Command {
	var o ruleFlags
	c := asAdmin(&cobra.Command{
		Use:   "add NAME",
		Short: "accept the CI jobs of a repository",
		Long: `Adds a rule that accepts CI jobs of one repository. It needs the admin's key, and
prints the two settings that the jobs need. Neither is a secret.

  gavel ci add app --github acme/app --branch main --tag 'v*'
  gavel ci add app-prs --github acme/app --pull-requests --payer prs --budget 30
  gavel ci add lib --gitlab acme/lib --branch main --issuer https://git.example
  gavel ci add ship --github acme/app --tag 'v*' --protected \
      --environment production --workflow release.yml

Each login gets the budget from the payer, and what it does not spend returns. A
long job logs in again. Only the payer's credits limit the number of logins, so
give pull requests a payer of their own.

--branch and --tag accept jobs that a push, a schedule, a release or a member
started. --pull-requests accepts all other jobs, on any branch, and isolates
them: no other account gets their results from a cache. If several rules accept
a job, the first by name counts.

A rule holds for one repository, and refuses a later owner of its name. To renew
the rule for a new repository of that name, remove it and add it again.

A tag of GitLab must be protected, unless the rule has --unprotected-tags.
Branches, and tags of GitHub, must be protected only with --protected.`,
		Args: cli.Wants("NAME"),
	}, connect.NoJSON, o.add)
	f := c.Flags()
	f.StringVar(&o.github, "github", "", "a `REPOSITORY` at GitHub, such as acme/app")
	f.StringVar(&o.gitlab, "gitlab", "", "a `PROJECT` at GitLab, such as acme/tools/app")
	f.StringVar(&o.rule.RepositoryID, "repository-id", "", "the repository's `NUMBER` (default: that of the first job that logs in)")
	f.StringVar(&o.rule.Issuer, "issuer", "", "the `URL` of the tokens' issuer, for a server of your own (default: that of github.com or gitlab.com)")
	f.StringArrayVar(&o.branches, "branch", nil, "a `BRANCH` whose jobs are accepted; a * at the end stands for any rest; repeat it for more")
	f.StringArrayVar(&o.tags, "tag", nil, "a `TAG` whose jobs are accepted, written as for --branch")
	f.BoolVar(&o.rule.PullRequests, "pull-requests", false, "accept jobs that may run code from outside, and isolate them")
	f.BoolVar(&o.rule.Protected, "protected", false, "accept a branch or tag only if it is protected")
	f.BoolVar(&o.rule.UnprotectedTags, "unprotected-tags", false, "at GitLab, also accept tags that are not protected")
	f.StringVar(&o.rule.Environment, "environment", "", "accept only jobs in the environment of this `NAME`")
	f.StringVar(&o.rule.Workflow, "workflow", "", "accept only jobs of this `FILE` of the repository, such as release.yml or .gitlab-ci.yml")
	f.StringVar(&o.rule.Payer, "payer", "requester", "the `ACCOUNT` that pays for the jobs")
	f.Var(&o.budget, "budget", "what one login of a job may spend, in credits (default: 100; 0 in a private farm)")
	f.DurationVar(&o.life, "lifetime", 15*time.Minute, "how long a job can submit builds; its builds may run longer")
	return c
}

func (o *ruleFlags) add(ctx context.Context, f *client.Farm, call *connect.Call) error {
	if (o.github == "") == (o.gitlab == "") {
		return cli.Usage("name one repository, with --github or with --gitlab")
	}
	r := &o.rule
	r.Name, r.System, r.Repository, r.Budget, r.LifeMillis = call.Args[0], build.GitHub, o.github, (*int64)(o.budget.Asked()), o.life.Milliseconds()
	if o.gitlab != "" {
		r.System, r.Repository = build.GitLab, o.gitlab
	}
	for _, branch := range o.branches {
		r.Refs = append(r.Refs, "refs/heads/"+strings.TrimPrefix(branch, "refs/heads/"))
	}
	for _, tag := range o.tags {
		r.Refs = append(r.Refs, "refs/tags/"+strings.TrimPrefix(tag, "refs/tags/"))
	}
	addresses, err := f.Addresses(ctx)
	if err == nil {
		err = f.AddCIRule(ctx, r)
	}
	if err != nil {
		return cli.NotDone("no rule was added", err)
	}
	switch {
	case r.Protected || len(o.tags) == 0:
	case r.System == build.GitLab && !r.UnprotectedTags:
		call.Term.Say("only protected tags are accepted: protect them in the project's settings at GitLab")
	default:
		call.Term.Say("tags that are not protected are accepted too, so everybody who may push to %s can start such a job. --protected refuses them", r.Repository)
	}
	if (len(o.tags) > 0 || r.System == build.GitLab) && !call.Command.Flags().Changed("lifetime") {
		call.Term.Say("all builds of a release must start within one login, and GitLab's tokens count for an hour: give slow jobs a longer --lifetime")
	}
	call.Term.Say("each login of a job of %s gets %s credits of %s for %s. Set these variables in the repository:", r.Repository, escrow.Credits(*r.Budget), r.Payer, words.Lasting(o.life))
	_, err = fmt.Fprintf(call.Term.Out, "GAVEL_FARM=%s\n%s=%x\n", cli.Visible(strings.Join(addresses, ",")), clusterVariable, f.Cluster())
	return err
}

func listCommand() *cobra.Command {
	return asAdmin(&cobra.Command{
		Use:   "list",
		Short: "show which CI jobs are accepted",
		Long: `Shows the rules for CI jobs. It needs the admin's key.

  gavel ci list --farm farm

The jobs that have logged in are the accounts ci-RULE-… of gavel account.`,
		Args: cli.Wants(),
	}, "print the rules as JSON, with budgets in micro-credits", func(ctx context.Context, f *client.Farm, call *connect.Call) error {
		rules, err := f.CIRules(ctx)
		switch {
		case err != nil:
			return err
		case call.JSON:
			return call.Term.JSON(rules)
		case len(rules) == 0:
			call.Term.Say("there are no rules: `gavel ci add` adds one")
			return nil
		}
		t := ui.NewTable("rule", "repository", "accepts", "payer", "budget", "lifetime", "issuer")
		for _, r := range rules {
			if r.RepositoryID != "" {
				r.Repository += " (" + r.RepositoryID + ")"
			}
			t.Row(r.Name, r.Repository, describeAccepted(r), r.Payer, escrow.Credits(*r.Budget), words.LastingMillis(r.LifeMillis), r.Issuer)
		}
		return t.Print(call.Term)
	})
}

// describeAccepted returns a text that lists the branches, tags and other conditions with which a rule accepts a CI job.
func describeAccepted(r client.CIRule) string {
	var refs []string
	for _, ref := range r.Refs {
		if r.Protected || r.System == build.GitLab && !r.UnprotectedTags && strings.HasPrefix(ref, "refs/tags/") {
			ref += " if protected"
		}
		refs = append(refs, ref)
	}
	if r.PullRequests {
		refs = append(refs, "pull requests")
	}
	text := strings.Join(refs, ", ")
	if r.Environment != "" {
		text += "; environment " + r.Environment
	}
	if r.Workflow != "" {
		text += "; workflow " + r.Workflow
	}
	return text
}

func removeCommand() *cobra.Command {
	return asAdmin(&cobra.Command{
		Use:   "remove NAME",
		Short: "accept no more CI jobs under a rule",
		Long: `Removes a rule. It needs the admin's key. Jobs that have logged in under the rule
can submit no more builds, and their credits return. Their running builds go on.

  gavel ci remove app --farm farm`,
		Args: cli.Wants("NAME"),
	}, connect.NoJSON, func(ctx context.Context, f *client.Farm, call *connect.Call) error {
		if err := f.RemoveCIRule(ctx, call.Args[0]); err != nil {
			return cli.NotDone("no rule was removed", err)
		}
		call.Term.Say("rule %s is removed", call.Args[0])
		return nil
	})
}
