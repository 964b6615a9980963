// Package borrowed makes strings whose bytes change later, as those of a request do under Fiber.
package borrowed

import "unsafe"

// Buffer is the memory of one request. The zero Buffer is ready.
type Buffer struct{ lent [][]byte }

// Lend returns a string that equals s until Reuse is called.
func (b *Buffer) Lend(s string) string {
	bytes := []byte(s)
	b.lent = append(b.lent, bytes)
	return unsafe.String(unsafe.SliceData(bytes), len(bytes)) //nolint:gosec // The string is meant to change.
}

// Reuse overwrites all strings that Lend has returned.
func (b *Buffer) Reuse() {
	for _, bytes := range b.lent {
		for i := range bytes {
			bytes[i] = '#'
		}
	}
}
