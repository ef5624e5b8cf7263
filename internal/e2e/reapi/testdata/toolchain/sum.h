#include <stddef.h>

#ifdef __cplusplus
extern "C"
#endif
int sum(const int *numbers, size_t count);
