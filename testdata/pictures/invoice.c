#include "config.h"

const char *currency(void) { return CURRENCY; }
