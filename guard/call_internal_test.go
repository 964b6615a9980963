package guard

import (
	"reflect"
	"testing"

	"github.com/stretchr/testify/assert"
)

// With the allocator's header of 8 bytes a call fills its size class. One more word would cost 128 bytes
// for each lock.
func TestACallStaysInItsSizeClass(t *testing.T) {
	assert.LessOrEqual(t, int(reflect.TypeFor[call]().Size())+8, 768)
}

// A waiter fills its size class too. One more word would cost 16 bytes for each call that waits.
func TestAWaiterStaysInItsSizeClass(t *testing.T) {
	assert.LessOrEqual(t, int(reflect.TypeFor[waiter]().Size()), 128)
}
