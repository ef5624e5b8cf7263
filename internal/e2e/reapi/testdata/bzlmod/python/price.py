def of(items):
    return 7 * items
