#include <stdio.h>

int broken(void) { return puts(undeclared); }
