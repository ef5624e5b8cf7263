#include "lib/answer.h"

int answer() { return ANSWER; }
