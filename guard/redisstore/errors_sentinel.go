package redisstore

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"strings"

	"github.com/holdfast-go/holdfast/guard"
	"github.com/holdfast-go/holdfast/internal/advice"
)

// unknownSetup matches the refusal of a command that every Redis knows, and without which the client sends
// no other, not even INFO.
var unknownSetup = regexp.MustCompile(`(?i)unknown command .(select|cluster)\b`)

// explainServer is explain for a server that may be a Sentinel, which would otherwise pass for an old Redis.
func (e *engine) explainServer(ctx context.Context, name string, err error) error {
	if unknownSetup.MatchString(err.Error()) {
		return fmt.Errorf("%w: the server is a Sentinel (or a proxy that lacks this command), %w: %w", guard.ErrUnsupported, advice.RedisSentinel, err)
	}
	if strings.Contains(err.Error(), "nknown command") {
		if info, _ := e.serverInfo(ctx, name, "server"); isSentinel(info) {
			return fmt.Errorf("%w: the server is a Sentinel, %w: %w", guard.ErrUnsupported, advice.RedisSentinel, err)
		}
	}
	return explain(name, err)
}

// isSentinel reads the server's mode from INFO. Valkey has its own name for the field.
func isSentinel(info string) bool {
	return cmp.Or(field(info, "redis_mode"), field(info, "server_mode")) == "sentinel"
}
