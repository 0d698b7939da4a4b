package due

import (
	"context"
	"time"
)

// Sleep waits for d, and reports whether ctx is still not done.
func Sleep(ctx context.Context, d time.Duration) bool {
	select {
	case <-ctx.Done():
	case <-time.After(d):
	}
	return ctx.Err() == nil
}
