package stepdemands

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestTheTableOfSecurityHasExactlyTheExemptions(t *testing.T) {
	page, err := os.ReadFile("../../../docs/SECURITY.md")
	if err != nil {
		t.Fatal(err)
	}
	table := "| input | why it needs no step | who could choose it |\n| --- | --- | --- |\n"
	for _, e := range Exemptions {
		table += fmt.Sprintf("| %s | %s | %s |\n", e.Input, e.Reason, e.ChosenBy)
		if strings.Contains(e.ChosenBy, "worker") {
			t.Errorf("a worker can choose %s", e.Input)
		}
	}
	if !strings.Contains(string(page), "\n"+table+"\n") {
		t.Errorf("docs/SECURITY.md lacks this table:\n%s", table)
	}
}
