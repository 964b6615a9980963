// Package doctest_test checks the manual: its links, its code blocks, and the figures and tests that it quotes.
package doctest_test

import "testing"

// enterRoot lets the paths of a test begin at the root of the repository. TestMain cannot do that for all tests, because
// go test would miss the change of directory, and so would report a cached pass after a page has been edited.
func enterRoot(t *testing.T) {
	t.Helper()
	t.Chdir("../..")
}
