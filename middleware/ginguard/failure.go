package ginguard

import "net/http"

// progress is what the handlers have done with their response. An inner middleware may still hold that back,
// so it records this for those further out too.
type progress struct {
	begun       bool
	withStatus  bool // They had chosen a status when they began, as each way of rendering does.
	failedLate  bool // They have set a status of 400 or above when it could no longer be sent.
	knownErrors int  // c.Errors had this length when they began, or until then when they were called.
}

func (x *exchange) noteBegun(withStatus bool) {
	for e := x; e != nil && !e.progress.begun; e = e.outer {
		e.progress = progress{begun: true, withStatus: withStatus, knownErrors: len(e.gin.Errors)}
	}
}

func (x *exchange) noteLateStatus(status int) {
	if status < http.StatusBadRequest {
		return
	}
	for e := x; e != nil; e = e.outer {
		e.progress.failedLate = true
	}
}

// failed reports whether the handlers have reported a failure that their response does not show. An error that
// comes before the body was answered by that. One that follows a rendered answer is only for the log, unless
// the chain was aborted, as gin does when rendering fails.
func (x *exchange) failed() bool {
	if x.handler.status >= http.StatusBadRequest {
		return false
	}
	reported := len(x.gin.Errors) > x.progress.knownErrors
	rendered := x.progress.withStatus && !x.gin.IsAborted()
	return x.progress.failedLate || reported && !rendered
}
