package cli

import (
	"strings"
	"testing"
)

func TestRedactHidesEachKindOfSecretInEitherCase(t *testing.T) {
	const text = "gavelkey1_abc\ngo\n\xff --join=GAVELINVITE1_abc x\r\nggGavelToken1_abc"
	if got, want := Redact(text), "gavelkey1_…\ngo\n\xff --join=gavelinvite1_… x\r\ngggaveltoken1_…"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// Three regular expressions once read every byte of a log, which cost gavel submit four seconds for 64 MiB.
func TestOnlySuspectLinesAreSearchedForSecrets(t *testing.T) {
	plain := strings.Repeat("gcc -g -c main.c\n", 1000)
	text, searched := plain+"see Gavel\n"+plain+"gavel", 0
	got := mapSuspectLines(text, func(line string) string {
		searched++
		return line
	})
	if got != text || searched != 2 {
		t.Errorf("%d lines were searched, want 2; the text is unchanged: %t", searched, got == text)
	}
}
