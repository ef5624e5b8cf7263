from proto import order_pb2

sent = order_pb2.Order(items=[{"name": "tea"}]).SerializeToString()
assert order_pb2.Order.FromString(sent).items[0].name == "tea"
