import sys

from python import price

print(f"Python: {price.of(len(sys.argv) - 1)},", *open("data/branches.txt").read().split())
