#include "answer.h"

#ifndef EXTRA
#define EXTRA 0
#endif
#ifndef CONFIGURED
#define CONFIGURED 0
#endif
#ifndef TESTED
#define TESTED 0
#endif
#ifdef NDEBUG
#define MODE "opt"
#else
#define MODE "fastbuild"
#endif

extern "C" int printf(const char *, ...);

int main() { printf("%d %d %d %d %s\n", ANSWER, EXTRA, CONFIGURED, TESTED, MODE); }
