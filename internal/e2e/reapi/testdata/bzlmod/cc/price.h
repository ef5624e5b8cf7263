#ifdef __cplusplus
extern "C" {
#endif
int price(int items);
const char *notice(void);
#ifdef __cplusplus
}
#endif
