import sys

with open(sys.argv[0].replace("reader.py", "package.txt"), "rb") as package:
    sys.stdout.buffer.write(package.read())
