// Prints how it was compiled.
#include <iostream>
#include <vector>

#include "sum.h"

int main() {
  std::vector<int> numbers{40, 2};
  std::cout << sum(numbers.data(), numbers.size()) << " " << __VERSION__ << " " << __DATE__;
#ifdef __OPTIMIZE__
  std::cout << " optimized";
#endif
#if !__has_include("/usr/bin/make")
  std::cout << " without make";
#endif
  std::cout << "\n";
}
