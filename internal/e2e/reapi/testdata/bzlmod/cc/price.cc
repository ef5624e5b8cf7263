#include "price.h"
#include "data/notice.h"

int unit_price();

int price(int items) { return unit_price() * items; }
const char *notice() { return NOTICE; }
