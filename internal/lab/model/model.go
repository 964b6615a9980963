// Package model collects the models of what holdfast promises: small transition
// systems whose reachable states are searched completely for a step that breaks
// a rule. Each is explored with the rules that the code follows, and with each
// rule left out in turn, which the search must notice.
//
//	tokens   tokens of a quorum, without time: order and uniqueness
//	redlock  a quorum with time, data loss, restart grace, renewal, re-planting
//	mark     the key that remembers the last token, and when it may expire
//	keep     a lease that outlasts its work, and is used again without a request
//
// The models are written next to the code and not from it. A change of
// the protocol starts here. What a model leaves out is said in its package.
package model

import (
	"slices"

	"github.com/holdfast-go/holdfast/internal/lab/model/explore"
	"github.com/holdfast-go/holdfast/internal/lab/model/keep"
	"github.com/holdfast-go/holdfast/internal/lab/model/mark"
	"github.com/holdfast-go/holdfast/internal/lab/model/redlock"
	"github.com/holdfast-go/holdfast/internal/lab/model/tokens"
)

// Cases are all configurations with the verdicts they must have.
func Cases() []explore.Case {
	return slices.Concat(
		tokens.Cases(),
		redlock.Cases(),
		mark.Cases(),
		keep.Cases(),
	)
}
