package guard

import "context"

// allForHandler is [Do] and [All] for the handler of a route or gRPC method, whose ctx is a *scope.Handler. There is at
// least one name.
func allForHandler(ctx context.Context, names []Name, fn func(context.Context) error) error {
	isOneLock := len(names) == 1
	if n := names[0]; isOneLock && n.usualSpellings() == nil {
		return do(ctx, n, n.waits(), plainWork, fn)
	}
	ordered, err := inAllSpellings(names)
	if err != nil {
		return err
	}
	return holdAll(ctx, ordered, groupTerms{allowance: longestAllowance(ctx, names), isRequest: true, isOneLock: isOneLock}, fn)
}
