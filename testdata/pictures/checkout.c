#include "config.h"

// TEN makes ten unused variables, and each is a warning.
#define TEN(n) int n##0, n##1, n##2, n##3, n##4, n##5, n##6, n##7, n##8, n##9;
#define HUNDRED(n) TEN(n##0) TEN(n##1) TEN(n##2) TEN(n##3) TEN(n##4) TEN(n##5) TEN(n##6) TEN(n##7) TEN(n##8) TEN(n##9)

struct item { int cents, count; };

void before(void) { HUNDRED(a) HUNDRED(b) }

int total(struct item *item) {
	return item->price * item->count;
}

void after(void) { TEN(c) TEN(d) }
