package adapter

import "net/http"

// informational reports whether a final status follows this one.
func informational(status int) bool {
	return status/100 == 1 && status != http.StatusSwitchingProtocols
}

// hintsPast leads a status of 1xx past a Response, which before echo 5.4.7 takes it for the final one. Without these
// middlewares the handlers would write to a wrapper such as that of Gzip, which spares them that fault.
type hintsPast struct {
	responseMethods
	response Response
}

func (w *hintsPast) Unwrap() http.ResponseWriter { return w.responseMethods }

func (w *hintsPast) WriteHeader(status int) {
	if informational(status) {
		(*w.response.Writer).WriteHeader(status)
		return
	}
	w.responseMethods.WriteHeader(status)
}
