#include "config.h"

struct item { int cents, count; };

int total(struct item *item) {
	return item->price * item->count;
}
