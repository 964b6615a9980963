// Package doctest_test checks the manual: its links, its code blocks, and the figures and tests that it quotes.
package doctest_test

import (
	"log"
	"os"
	"testing"
)

// All paths in these tests begin at the root of the repository.
func TestMain(m *testing.M) {
	if err := os.Chdir("../.."); err != nil {
		log.Fatal(err)
	}
	m.Run()
}
