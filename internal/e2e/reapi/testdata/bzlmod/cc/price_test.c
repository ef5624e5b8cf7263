#include "price.h"

int main(void) { return price(6) != 42; }
