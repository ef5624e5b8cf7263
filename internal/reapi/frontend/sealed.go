package frontend

type sealedStreams struct{}
