package lab

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"

	"github.com/spf13/cobra"

	"gavel/api/client"
	"gavel/cmd/gavel/cli"
	"gavel/internal/lab/cases"
)

func clearCommand() *cobra.Command {
	var check bool
	c := &cobra.Command{
		Use:   "clear CASE.json | -",
		Short: "compute the result of one case with the farm's own code",
		Long: `Clears one case with the code that the farm runs, and prints the result as JSON.

  echo '{"rule":"vickrey","reserve":10000000,
         "seller_bids":[{"id":"a","price":1},{"id":"b","price":3}]}' |
    gavel lab clear -

The case comes from a file or, with -, from standard input. Its format is that
of testdata/market.json. Amounts are whole micro-credits. If bids are equal, the
one that is listed first wins.

--check also compares the result with the "expect" of the case. For each field
that differs it prints a sentence, and the exit status is 1. If the rule refuses
the case, it prints a code and a sentence, and the exit status is 2.

You can get cases from a farm: gavel pool show P --case LOT prints a cleared
batch, and gavel ticket list --draw N prints the draw of a lottery.

The list of rules below shows what each rule takes and prints, with an example.
A field that ends in ? may be missing. list[a b] is a list of objects with the
fields a and b. Ids of bidders, and all names, are short texts. Every case may
also have these fields:
  id, source, note    for people; gavel does not read them
  expect              the result to compare with
  float, tolerance    for rules "lab-…", whose results are floats and whose
                      amounts are in credits: true, and the allowed difference

` + rulesManual(),
		Args: cli.Wants("CASE.json"),
		RunE: cli.Action(func(_ context.Context, c *cobra.Command, args []string) error {
			one, err := readCase(c.InOrStdin(), args[0])
			if err != nil {
				return err
			}
			result, err := cases.Clear(one)
			if err != nil {
				return cli.Refused(err)
			}
			if err := json.NewEncoder(c.OutOrStdout()).Encode(result); err != nil {
				return fmt.Errorf("printing the result: %w", err)
			}
			if !check {
				return nil
			}
			differences, err := one.Compare(result)
			if err != nil {
				return cli.Refused(err)
			}
			for _, d := range differences {
				fmt.Fprintf(c.ErrOrStderr(), "gavel: %s\n", d)
			}
			if len(differences) > 0 {
				return &cli.Exit{Code: client.ExitFailed}
			}
			return nil
		}),
	}
	c.Flags().BoolVar(&check, "check", false, "compare the result with the \"expect\" of the case")
	c.Flags().Bool("json", true, "has no effect: the result is always JSON")
	c.Flags().Lookup("json").Hidden = true
	return c
}

// rulesManual lists the rules with their fields and an example of each.
func rulesManual() string {
	var b strings.Builder
	for _, rule := range cases.Manual() {
		for _, line := range wrapped(strings.Join(rule.Names, ", "), manualWidth) {
			fmt.Fprintln(&b, line)
		}
		say := func(title, text string) {
			for _, line := range wrapped(text, manualWidth-len("  prints  ")) {
				fmt.Fprintf(&b, "  %-6s  %s\n", title, line)
				title = ""
			}
		}
		say("", rule.Does)
		for _, form := range rule.Forms {
			say("takes", form.Takes)
			say("prints", form.Prints)
			fmt.Fprintf(&b, "  such as %s\n", form.Example) // not broken, so that it can be copied
		}
		if rule.Note != "" {
			say("", rule.Note)
		}
		fmt.Fprintln(&b)
	}
	return strings.TrimSuffix(b.String(), "\n\n")
}

// manualWidth is the width of the manual's lines, in characters.
const manualWidth = 80

// readCase reads a case from a file or, for "-", from standard input.
func readCase(stdin io.Reader, name string) (*cases.Case, error) {
	from := stdin
	if name != "-" {
		file, err := os.Open(name)
		if err != nil {
			return nil, cli.Usage("reading the case: %v", err)
		}
		defer file.Close()
		from = file
	}
	one, err := cases.Read(from)
	if _, ok := errors.AsType[*cases.Refusal](err); ok {
		return nil, cli.Refused(fmt.Errorf("reading the case: %w", err))
	}
	if err != nil {
		return nil, cli.Usage("%v", err)
	}
	return one, nil
}
