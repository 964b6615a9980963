//go:build unix && !linux

package run

// What the command leaves behind goes to process 1 here.
func adopt() {}

func descendants([]int, map[int]bool) []process { return nil }

func childrenOf(int) []int { return nil }

func childrenWith(string, ...int) []int { return nil }

func setName(string) {}

func nameOf(int) string { return "" }
