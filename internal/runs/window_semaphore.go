package runs

// semaphore counts checks, and queues those beyond a size that its caller passes. The mutex of its Window protects it.
type semaphore struct {
	inside int

	// A waiter is admitted by closing its channel. The order is random, so that replicas check different jobs.
	waiters map[chan struct{}]struct{}
}

// enterOrQueue returns nil if there was room, and otherwise the channel of a new waiter.
func (s *semaphore) enterOrQueue(size int) chan struct{} {
	if s.inside < size {
		s.inside++
		return nil
	}
	if s.waiters == nil {
		s.waiters = map[chan struct{}]struct{}{}
	}
	admitted := make(chan struct{})
	s.waiters[admitted] = struct{}{}
	return admitted
}

// withdraw takes a waiter out of the queue, and reports false if it has been admitted already.
func (s *semaphore) withdraw(admitted chan struct{}) bool {
	_, isWaiting := s.waiters[admitted]
	delete(s.waiters, admitted)
	return isWaiting
}

func (s *semaphore) leave(size int) {
	s.inside--
	s.admitWaiters(size)
}

func (s *semaphore) admitWaiters(size int) {
	for admitted := range s.waiters {
		if s.inside >= size {
			return
		}
		delete(s.waiters, admitted)
		s.inside++
		close(admitted)
	}
}
