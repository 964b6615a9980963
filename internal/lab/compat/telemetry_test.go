package compat_test

import "testing"

// Package telemetry tests the current code. Running it against a release shows that the golden
// file of that release is true.
func TestReleasesMatchTheirGoldenTelemetry(t *testing.T) {
	eachRelease(t, func(t *testing.T, old version) {
		old.goCommand(t, "test", "-count=1", "-vet=off", "./telemetry", "-golden", old.golden())
	})
}
