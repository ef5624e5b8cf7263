#include <stdio.h>
#include <time.h>

#include "team/sum.h"

int main(void) {
  struct timespec start, end;
  clock_gettime(CLOCK_REALTIME, &start);
  int wrong = sum(40, 2) != 42;
  clock_gettime(CLOCK_REALTIME, &end);
  printf("began at %ld.%09ld and took %ld ns\n", start.tv_sec, start.tv_nsec,
         (end.tv_sec - start.tv_sec) * 1000000000 + end.tv_nsec - start.tv_nsec);
  return wrong;
}
