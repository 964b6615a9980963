package runs

import "context"

type jobLockKey struct{}

// WithJobLock marks the calls for name under ctx as those of a job, which an overloaded lock never passes over.
func WithJobLock(ctx context.Context, name string) context.Context {
	return context.WithValue(ctx, jobLockKey{}, name)
}

// IsJobLock reports whether ctx comes from [WithJobLock] for name. Other locks inside a job's work are ordinary ones.
func IsJobLock(ctx context.Context, name string) bool {
	marked, _ := ctx.Value(jobLockKey{}).(string)
	return marked == name
}
