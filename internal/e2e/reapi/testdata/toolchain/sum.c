#include "sum.h"

int sum(const int *numbers, size_t count) {
  int class = 0; /* C++ would refuse this name */
  while (count > 0) class += numbers[--count];
  return class;
}
