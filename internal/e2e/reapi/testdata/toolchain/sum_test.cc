#include <stdexcept>
#include <vector>

#include "sum.h"

int main() {
  std::vector<int> numbers{1, 2, 3};
  try {
    return numbers.at(3) + 1;
  } catch (const std::out_of_range &) {
    return sum(numbers.data(), numbers.size()) != 6;
  }
}
