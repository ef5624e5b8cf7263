#include <stdio.h>
#include "price.h"

int main(int argc, char **argv) {
  printf("C: %d, %s\n", price(argc - 1), notice());
  return 0;
}
