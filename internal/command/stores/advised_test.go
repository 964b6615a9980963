package stores_test

import (
	"testing"

	"github.com/stretchr/testify/assert"

	"github.com/holdfast-go/holdfast/internal/command/stores"
)

func TestAnAdvisedURLLacksOnlyItsPasswords(t *testing.T) {
	for typed, want := range map[string]string{
		"a:1":                            "a:1",
		"rediss://a/2?replicas=1":        "rediss://a/2?replicas=1",
		"postgres://app@a,b/shop":        "postgres://app@a,b/shop",
		"unix:///run/redis@1.sock":       "unix:///run/redis@1.sock",
		":hush@a":                        ":PASSWORD@a",
		"redis://:redis@a":               "redis://:PASSWORD@a",
		"mysql://app:hu@sh:%20@a/shop":   "mysql://app:PASSWORD@a/shop",
		"redis://hush@a":                 "redis://USER@a",
		"redis://app@a?password=hush":    "redis://app@a?password=PASSWORD",
		"redis://:hush@a?password=hu?sh": "redis://:PASSWORD@a?password=PASSWORD",
		"postgres://a/shop?sslPassword=hush&sslmode=require": "postgres://a/shop?sslPassword=PASSWORD&sslmode=require",
		"redis://app:hu/sh@a":                                "URL",
	} {
		config := stores.Config{URLs: []string{typed}}
		assert.Equal(t, want, config.Args()[0][1], typed)
	}
	withFile := stores.Config{URLs: []string{"redis://app@a"}, Files: stores.Files{Password: "file"}}
	assert.Equal(t, "redis://app@a", withFile.Args()[0][1])
}
