// linter REPORT FILE...: reports how many lines each file has.
#include <stdio.h>

int main(int argc, char **argv) {
  FILE *report = fopen(argv[1], "w");
  for (int i = 2; i < argc; i++) {
    FILE *source = fopen(argv[i], "r");
    int lines = 0;
    for (int c; (c = getc(source)) != EOF;) lines += c == '\n';
    fprintf(report, "%s: %d lines\n", argv[i], lines);
  }
  return fclose(report);
}
