assert open("greeting.txt").read() == "hello, world\n"
