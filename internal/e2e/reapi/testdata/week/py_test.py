assert "Straße".encode() in open("quoted.txt", "rb").read()
