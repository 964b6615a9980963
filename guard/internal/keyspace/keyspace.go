// Package keyspace lets a Redlock see that two of its nodes have the same keys. It connects the packages redlock and
// redisstore without adding to their APIs.
package keyspace

// ID is equal for two stores that keep a name under the same keys. It is zero if that is unknown.
type ID struct {
	Server    string // It identifies the running server.
	Database  int
	SampleKey string // This is the key of one fixed name, with all prefixes.
}

// Node is a store that embeds [Support].
type Node interface{ keyspaceOf(name string) ID }

// Support makes a store a [Node] without giving it an exported method.
type Support struct{ of func(name string) ID }

// SupportBy returns the Support of a store. The function must send no request.
func SupportBy(of func(name string) ID) Support { return Support{of} }

func (s Support) keyspaceOf(name string) ID { return s.of(name) }

// Of returns where a node keeps name.
func Of(n Node, name string) ID { return n.keyspaceOf(name) }
