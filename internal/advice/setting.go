package advice

import "fmt"

// commandNames has the command's names for the Go options and functions whose values it passes on unchecked.
var commandNames = map[string]string{
	"Label": "--label", "Prefix": "--prefix", "pgstore.InSchema": "--schema", "OncePer": "once",
	"MaxTTL": "max_ttl", "Replicas": "replicas", "ReplicaTimeout": "replica_timeout", "ReadTimeout": "read_timeout",
}

// Name returns the name of a Go option as the reader knows it.
func Name(option string) string {
	if name, ok := commandNames[option]; ok && command.Load() {
		return name
	}
	return option
}

// Setting writes a Go option with its value as the reader knows it: Prefix("a") or --prefix "a".
func Setting(option string, value any) string {
	if name := Name(option); name != option {
		return fmt.Sprint(name, " ", value)
	}
	return fmt.Sprintf("%s(%v)", option, value)
}
