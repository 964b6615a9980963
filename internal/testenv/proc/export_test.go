package proc

import "net"

const BlockSize = blockSize

var Free = free

func Blocks() []net.Listener {
	ports.mu.Lock()
	defer ports.mu.Unlock()
	return ports.blocks
}
