package runs

import "context"

type leftoverKey struct{}

// WatchLeftover returns a context for a job's function, and a channel for what [NoteLeftover] is told under it.
func WatchLeftover(ctx context.Context) (context.Context, <-chan string) {
	notes := make(chan string, 1)
	return context.WithValue(ctx, leftoverKey{}, notes), notes
}

// NoteLeftover has package job record [Run.Leftover] for the run of ctx. It does not wait for that.
func NoteLeftover(ctx context.Context, processes string) {
	notes, _ := ctx.Value(leftoverKey{}).(chan string)
	select {
	case notes <- Shorten(processes):
	default:
	}
}
