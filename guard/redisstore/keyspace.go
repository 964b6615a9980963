package redisstore

import (
	"strings"

	"github.com/redis/go-redis/v9"

	"github.com/holdfast-go/holdfast/guard/internal/keyspace"
)

// keyspaceSupport keeps the name of the embedded field unexported.
type keyspaceSupport = keyspace.Support

// keyspace tells a Redlock where the store has found name at its last survey.
func (e *engine) keyspace(name string) keyspace.ID {
	id := keyspace.ID{Server: e.serverOf(name).known().runID, SampleKey: e.sampleKey}
	if hidesIdentity := strings.Trim(id.Server, "0") == ""; hidesIdentity { // A proxy may fill the field with zeros.
		return keyspace.ID{}
	}
	switch c := e.rdb.(type) {
	case *redis.Client:
		id.Database = c.Options().DB
	case *redis.ClusterClient:
	default: // A wrapper hides the database.
		return keyspace.ID{}
	}
	return id
}
