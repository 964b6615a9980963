package runs

import "strings"

// A server can recognize the record of a job by these two texts, without parsing JSON. They are part
// of the stored format.
const (
	// Prefix begins every record, including those of OncePer.
	Prefix = `{"holdfast_runs":`

	// JobMarker occurs only in the record of a job. A text in a record cannot imitate it, since JSON
	// escapes its quotes.
	JobMarker = `"job":{`
)

// IsJob reports whether a saved value has the markers of a job record. Only [Parse] proves that it is one.
func IsJob(value string) bool {
	return strings.HasPrefix(value, Prefix) && strings.Contains(value, JobMarker)
}
